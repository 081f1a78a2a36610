# Changes what partitions have in tiered storage. metadata/decide/tiers.c has the rules, and metadata/kinds/tiers.h the fields of a change.
api AlterTier key=28686 versions=0 flexible=0+ listeners=broker,controller

request
    # The partitions' leader; -1: an operator's tool.
    BrokerId         int32  0+  default=-1
    # A time on the clock of the active controller of that epoch, which an earlier response has told. 0: there is no deadline.
    DeadlineMs       int64  0+
    ControllerEpoch  int32  0+
    Changes          []Change  0+
        TopicId          uuid   0+
        PartitionId      int32  0+
        LeaderEpoch      int32  0+
        Start            int64  0+
        # The change counts only if the partition has no tier yet.
        IsFirstStart     bool   0+
        # If Catalog is empty, only the start rises, and the following fields don't count.
        Catalog          bytes  0+
        OldCatalog       bytes  0+
        End              int64  0+
        Bytes            int64  0+
        LastEpoch        int32  0+
        MaxTimestamp     int64  0+
        OldestEnd        int64  0+
        OldestBytes      int64  0+
        OldestTimestamp  int64  0+

response
    ErrorCode        int16  0+
    NowMs            int64  0+
    ControllerEpoch  int32  0+
    # An image of this offset has these changes, and all that were decided before.
    MetadataOffset   int64  0+
    # An error code for each change.
    Results          []int16  0+
