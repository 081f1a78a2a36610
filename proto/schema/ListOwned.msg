# One page of what a user owns in the cluster. Kind is enum owned_kind of broker/services/step/owned_items.h. A null User is the common account.
# The first Cursor is empty. Each next one sorts after it, and is empty at the end.
# With NOT_COORDINATOR, the broker NodeId has the page. If a coordinator moves between two pages, some items come twice.
# LastUsedMs is the wall clock, OWNED_IN_USE or OWNED_USE_UNKNOWN. Hidden counts the items that the client may not describe.
api ListOwned key=28683 versions=0 flexible=0+ listeners=broker

request
    User    bytes?   0+  default=null
    Kind    int8     0+
    Cursor  bytes    0+

response
    ErrorCode       int16   0+
    NodeId          int32   0+  default=-1 entity=brokerId
    NextCursor      bytes   0+
    Hidden          int32   0+
    Items           []Item  0+
        Name        string  0+
        Detail      string  0+
        Bytes       int64   0+
        LastUsedMs  int64   0+
