# Lists the logs of deleted topics that a broker still has: see broker/data/storage/kept_logs.h. A zero TopicId asks for all topics.
# InSyncEnd is the log's end offset at the deletion, or -1 unless the replica was known to be in sync.
api KeptLogs key=28701 versions=0 flexible=0+ listeners=broker

request
    TopicId  uuid  0+

response
    ErrorCode           int16  0+
    Logs                []Log  0+
        TopicId         uuid   0+
        PartitionIndex  int32  0+
        DirectoryId     uuid   0+
        InSyncEnd       int64  0+  default=-1
        Bytes           int64  0+
