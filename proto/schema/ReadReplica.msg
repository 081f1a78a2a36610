# A broker whose replica is damaged or unverified reads batches from another replica, leader or follower: see broker/data/replica/repair/repair.h.
# The response describes the offsets from Offset to EndOffset. broker/api/records/read_replica.c has the meaning of the fields.
# HighWatermark and CompactedBelow aren't used. Set AcceptsUncommitted: weir 0.4.0 refuses a request without it.
api ReadReplica key=28676 versions=0 flexible=0+ listeners=broker

request
    TopicId         uuid   0+
    Partition       int32  0+
    LeaderEpoch     int32  0+
    HighWatermark   int64  0+
    Offset          int64  0+
    MaxBytes        int32  0+
    HoldCompaction  bool   0+
    AcceptsUncommitted  bool  0+  tag=0
    HeadersEnd          int64 0+  tag=1
    HeadersCrc          uint32 0+ tag=2

response
    ErrorCode       int16  0+
    EndOffset       int64  0+
    IsLacking       bool   0+
    CompactedBelow  int64  0+
    Generation      int64  0+
    Records         records  0+
    LogStartOffset    int64  0+  tag=0 default=-1
    LogEndOffset      int64  0+  tag=1 default=-1
    AgreesWithLeader  bool   0+  tag=2
    IsVerified        bool   0+  tag=3
    IsDamaged         bool   0+  tag=4
    MayBeCompacted    bool   0+  tag=5
    HeadersCrc        int64  0+  tag=6 default=-1
    retired 7 8 9  # weir 0.4.0 still sends 9
    IsRepairing       bool   0+  tag=10
    Doubt             int8   0+  tag=11
    NewestTimestamp   int64  0+  tag=12 default=9223372036854775807
