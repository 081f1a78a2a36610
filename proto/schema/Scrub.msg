# `weir scrub` has a broker look for damage in its logs, polls it for the results, and has a leader give up lost records.
# Action and Outcome are the enums of proto/scrub_codes.h. A null Topic, and a Partition or LastOffset of -1, select all.
api Scrub key=28677 versions=0 flexible=0+ listeners=broker

request
    Action       int8     0+
    Topic        string?  0+  default=null entity=topicName
    Partition    int32    0+  default=-1
    FirstOffset  int64    0+
    LastOffset   int64    0+  default=-1

response
    ErrorCode        int16  0+
    Incarnation      uuid   0+
    OfflineLogDirs   int32  0+
    PartitionsLeft   int32  0+
    BytesLeft        int64  0+
    BytesScrubbed    int64  0+
    FindingsLeftOut  int32  0+
    Findings         []Finding  0+
        Topic        string  0+  entity=topicName
        Partition    int32   0+
        Outcome      int8    0+
        FirstOffset  int64   0+
        LastOffset   int64   0+
    UnverifiedReplicas  int32  0+  tag=0
    # How many of the selected partitions SCRUB_CHECK_STARTS has yet to look at.
    StartsLeft          int32  0+  tag=1
