# weir's own, from weir.version 2 on: what a partition has in tiered storage. metadata/kinds/tiers.h has the meaning of the fields.
data TierRecord metadata=28672 versions=0 flexible=0+

    TopicId          uuid   0+
    PartitionId      int32  0+
    Start            int64  0+
    End              int64  0+
    Catalog          bytes  0+
    Bytes            int64  0+
    LastEpoch        int32  0+
    MaxTimestamp     int64  0+
    OldestEnd        int64  0+
    OldestBytes      int64  0+
    OldestTimestamp  int64  0+
    IsFirstStart     bool   0+
