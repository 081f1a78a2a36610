# The broker that writes restore points takes all leaders through the steps of a cut. broker/services/backup/cut.h has the steps.
# Attempt is random, and not 0. The fields of a Partition are those of struct log_status in broker/data/replica/log_status.h.
api BackupCut key=28687 versions=0 flexible=0+ listeners=broker

request
    Attempt  int64  0+
    Step     int8   0+
    # With the survey: how far the bucket has each compacted partition of this leader. Purges wait for that (log/clean/purges.h).
    Copies   []Copy 0+  tag=0
        TopicId    uuid   0+
        Index      int32  0+
        EndOffset  int64  0+
    # With the survey: all partitions whose tiered objects the sweeper has missed.
    LostTiers []LostTier 0+  tag=1
        TopicId    uuid   0+
        Index      int32  0+
    # The newest restore point that is known to be complete, as struct complete_point in broker/node/bucket_health.h.
    PointState  int8   0+  tag=2 default=-1
    PointAgeMs  int64  0+  tag=3
    # With the survey and the hold: the users' partitions that can't commit, sorted. No step waits for their markers.
    Skippable  []Skippable 0+  tag=4
        TopicId    uuid   0+
        Index      int32  0+

response
    ErrorCode        int16        0+
    ErrorMessage     string?      0+  default=null
    Partitions       []Partition  0+
        TopicId      uuid         0+
        Index        int32        0+
        LeaderEpoch  int32        0+
        StartOffset  int64        0+
        EndOffset    int64        0+
        Bytes        int64        0+
        Compactions  int32        0+
        Amendments   int32        0+
        ErrorCode    int16        0+
        IsTrusted    bool         0+
    # After the hold: those of the skippable partitions that lack the marker of a commit. The point must do without them.
    Unmarked         []Unmarked   0+  tag=0
        TopicId      uuid         0+
        Index        int32        0+
