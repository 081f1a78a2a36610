# Removes groups or transactional ids at their coordinator, if User still owns them and nobody has used them after IdleSinceMs.
# User and Kind are as in ListOwned. Results has an error code for each name: see struct owned_removal in broker/services/step/owned_items.h.
api RemoveOwned key=28684 versions=0 flexible=0+ listeners=broker

request
    User         bytes?    0+  default=null
    Kind         int8      0+
    IdleSinceMs  int64     0+
    Names        []string  0+

response
    ErrorCode  int16    0+
    Results    []int16  0+
