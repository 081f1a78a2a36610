record StreamsGroupMetadata type=17 topic=__consumer_offsets

key versions=0 flexible=none
    GroupId  string  0

value versions=0 flexible=0+
    Epoch                           int32                    0+
    MetadataHash                    int64                    0+
    ValidatedTopologyEpoch          int32                    0+  tag=0 default=-1
    LastAssignmentConfigs           []LastAssignmentConfig?  0+  tag=1
    StoredDescriptionTopologyEpoch  int32                    0+  tag=2 default=-1
    FailedDescriptionTopologyEpoch  int32                    0+  tag=3 default=-1
    struct LastAssignmentConfig
        Key                         string                   0+
        Value                       string                   0+
