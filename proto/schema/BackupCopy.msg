# A leader uploads ranges of its logs for a restore point. broker/services/backup/copy.h has the meaning of the fields.
api BackupCopy key=28688 versions=0 flexible=0+ listeners=broker

request
    MaxMs            int32    0+
    Ranges           []Range  0+
        TopicId      uuid     0+
        Index        int32    0+
        LeaderEpoch  int32    0+
        # The id of the chain that the uploaded runs belong to (broker/services/backup/chain.h).
        Series       int64    0+
        StartOffset  int64    0+
        EndOffset    int64    0+
        IsBase       bool     0+
        LastDigest   int64    0+  default=-1
        Rewrites     int32    0+  default=-1
        Compactions  int32    0+  default=-1
        Amendments   int32    0+
        IsThrottled  bool     0+  tag=0
        BeginsPack   bool     0+  tag=1

response
    ErrorCode        int16     0+
    ErrorMessage     string?   0+  default=null
    Results          []Result  0+
        ErrorCode    int16     0+
        ErrorMessage string?   0+  default=null
        LastDigest   int64     0+
        Rewrites     int32     0+
    Runs             bytes     0+
