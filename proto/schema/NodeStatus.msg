# What a node knows about itself (broker/monitor/node_report.h). The status page of one node requests it from the others.
# `weir status` sets Brief, which needs fewer permissions and leaves out Status and the tags 8 to 11.
# Status is JSON: see status_write_node() in broker/monitor/status.h. It has the details of the Topic or Group that is named.
# LimitsReached has the bits of enum node_limit. The directories are given by their paths.
# A group may have several entries in ShareGroups, which add up. Lag is -1 in those that count deliveries.
# IsLowerBound says that the Lag or AgeMs beside it may be too low, because some partition couldn't be measured.
# FollowsKafka is true if the last active controller that the node knew is Apache Kafka.
# CommittedSetAside names the partitions of which a log directory has committed records that a replica has truncated (log/set_aside.h).
# UnconfirmedSetAside is true while it has such records that aren't known to be committed.
api NodeStatus key=28674 versions=0 flexible=0+ listeners=broker,controller

request
    NodeId          int32    0+  entity=brokerId
    Brief           bool     0+  tag=0
    Topic           string?  0+  tag=1 default=null entity=topicName
    FirstPartition  int32    0+  tag=2
    Group           string?  0+  tag=3 default=null entity=groupId
    # With Brief: the node also asks its threads for the fields Certificate… to CompactionDelayMs, but doesn't wait long for them.
    WithTimes       bool     0+  tag=4

response
    ErrorCode           int16           0+
    Status              bytes           0+
    LimitsReached       int32           0+  tag=0
    FullLogDirs         []string        0+  tag=1
    HangingLogDirs      []string        0+  tag=2
    UnreachableLeaders  []int32         0+  tag=3 entity=brokerId
    MetadataDamaged     bool            0+  tag=4
    LacksQuorum         bool            0+  tag=5
    Voters              []int32         0+  tag=6 entity=brokerId
    LaggingGroups       []LaggingGroup  0+  tag=7
        Group           string          0+  entity=groupId
        Lag             int64           0+
        IsLowerBound    bool            0+  tag=0
    Dirs                []Dir           0+  tag=8
        Path            string          0+
        Offline         bool            0+
        TotalBytes      int64           0+
        UsableBytes     int64           0+
    LostRecords         []LostRange     0+  tag=9
        Topic           string          0+  entity=topicName
        Partition       int32           0+
        FirstOffset     int64           0+
        LastOffset      int64           0+
    ReplicasInRepair    int32           0+  tag=10
    LateThreads         []string        0+  tag=11
    ShareGroups         []ShareGroup    0+  tag=12
        Group           string          0+  entity=groupId
        Lag             int64           0+  default=-1
        FallsBehind     bool            0+
        Redelivered     int64           0+
        Rejected        int64           0+
        Exhausted       int64           0+
        StuckRecords    int64           0+
        StuckReason     string          0+
        IsLowerBound    bool            0+  tag=0
    FollowsKafka        bool            0+  tag=13
    CommittedSetAside   []string        0+  tag=14
    # Only with Brief: what this broker has of partitions that wait for a comparison of logs.
    LeaderlessLogs      []LeaderlessLog  0+  tag=15
        Topic           string          0+  entity=topicName
        Partition       int32           0+
        Offline         bool            0+
        Damaged         bool            0+
        LastEpoch       int32           0+
        StartOffset     int64           0+
        EndOffset       int64           0+
    UnverifiedReplicas  int32           0+  tag=16
    UnconfirmedSetAside bool            0+  tag=17
    retired 18
    # Partitions whose log has failed in a directory that works.
    OfflineReplicas     []string        0+  tag=19
    # As struct state_use in broker/node/state_users.h. Only Brief names the user, because the status page has no password.
    StateMemory         []StateUse      0+  tag=20
        Kind            int8            0+
        UsedBytes       int64           0+
        MaxBytes        int64           0+
        LargestUser     bytes?          0+  default=null
        LargestBytes    int64           0+
    # Of weir.
    SoftwareVersion     string          0+  tag=21
    # How many voters the quorum should have, as far as this node can tell.
    ExpectedVoters      int32           0+  tag=22
    # Directories of partitions that the metadata doesn't know, and directories whose names end in -stray.
    UnknownPartitions   int32           0+  tag=23
    StrayPartitions     int32           0+  tag=24
    # As struct bucket_numbers in broker/monitor/bucket_numbers.h. An empty text means that there is no such problem.
    Bucket              BucketStatus    0+  tag=25
        Failure           string        0+
        UploadProblem     string        0+
        ReadProblem       string        0+
        PointProblem      string        0+
        SweepProblem      string        0+
        HoldReason        string        0+
        SecondsUntilFull  int64         0+
        PointIntervalMs   int64         0+
        HasPoint          bool          0+
        PointAgeMs        int64         0+
        IsPointBroken     bool          0+  tag=0
        HasBucket         bool          0+  tag=1
    # How many topics have restore.point, and the first of them.
    RestoringTopics     int32           0+  tag=26
    FirstRestoringTopic string          0+  tag=27 entity=topicName
    # A BalancerStatus. Brief leaves it out.
    Balancer            bytes           0+  tag=28
    # In how many partitions that this broker leads a purge waits (log/clean/purges.h), and one of the followers that are waited for.
    PurgesAwaitingBackup    int32       0+  tag=29
    PurgesAwaitingFollowers int32       0+  tag=30
    AwaitedFollower         int32       0+  tag=31 entity=brokerId
    # This node has no bucket.url.
    LacksBucket             bool        0+  tag=32
    # Groups that keep rebalancing, or are about to lose records to retention. An empty reason and 0 mean that they don't.
    # RetentionUsed is in thousandths, or RETENTION_EXCEEDED of proto/lag_codes.h.
    TroubledGroups          []TroubledGroup 0+  tag=33
        Group               string      0+  entity=groupId
        RebalanceReason     string      0+
        RetentionUsed       int16       0+
    # As in the last response to this broker's BrokerHeartbeat.
    CutWait                 int8        0+  tag=34
    # The listener whose certificate expires first, and the seconds until then. The name is empty if the node has no certificate.
    CertificateListener     string      0+  tag=35
    CertificateSecondsLeft  int64       0+  tag=36
    # As struct backlog_numbers in broker/monitor/backlog.h.
    TransactionAgeMs        int64       0+  tag=37
    CompactionDelayMs       int64       0+  tag=38
    # The newest partitions in which a decision may have given up acknowledged records (broker/events/losses.def).
    GivenUp                 []GivenUp   0+  tag=39
        Partition           string      0+
        Reason              string      0+
        AgeMs               int64       0+
    # Groups that are stuck in a partition, or lag in time, with their oldest uncommitted record. Topic is empty if the user may not describe it.
    LateGroups              []LateGroup 0+  tag=40
        Group               string      0+  entity=groupId
        IsStuck             bool        0+
        AgeMs               int64       0+
        Topic               string      0+  entity=topicName
        Partition           int32       0+
        Offset              int64       0+
        IsLowerBound        bool        0+  tag=0
    # As struct flood in broker/node/reports.h. Only Brief names the user.
    Floods                  []Flood     0+  tag=41
        Dir                 string      0+
        Topic               string      0+  entity=topicName
        User                string      0+
        BytesPerSecond      int64       0+
        SecondsLeft         int64       0+
        IsRefused           bool        0+
    # As struct authority_state in base/crypto/authorities.h. Both names are empty without secure=true.
    UsedAuthority           string      0+  tag=42
    OtherAuthority          string      0+  tag=43
    AuthorityStep           int8        0+  tag=44
