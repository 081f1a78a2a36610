# The changes of the metadata that only `weir restore` makes. proto/restore_codes.h has Action and Stage. Each may be repeated.
# Point is the value of restore.point. Stage is 0 for a single topic. Else it raises the cluster's, and if that is higher, nothing changes.
# Action applies to Topics: they are created by Name, and otherwise found by TopicId. Owner is the account of new topics.
# Records are metadata records of ACLs, users, quotas, and settings of groups or client metrics. What the cluster has already stays as it is.
# The response describes the cluster after the change. An unknown topic has a zero TopicId, and Refusal says why it wasn't created.
# LeaderEpoch is that of its first partition. Version 0 is retired.
api RestoreMetadata key=28689 versions=1 flexible=0+ listeners=broker,controller

request
    Point                  string    0+
    Stage                  int8      0+
    Action                 int8      0+
    LeaderEpoch            int32     0+
    Owner                  bytes?    0+  default=null
    Topics                 []Topic   0+
        Name               string    0+  entity=topicName
        TopicId            uuid      0+
        NumPartitions      int32     0+
        ReplicationFactor  int16     0+
        Configs            []Config  0+
            Name           string    0+
            Value          string    0+
    Records                []Record  0+
        Encoded            bytes     0+

response
    ErrorCode        int16    0+
    ErrorMessage     string?  0+  default=null
    Point            string   0+
    Stage            int8     0+
    Principal        bytes    0+
    Topics           []Topic  0+
        TopicId      uuid     0+
        Refusal      string?  0+  default=null
        Point        string   0+
        IsTiered     bool     0+
        IsDamaged    bool     0+
        LeaderEpoch  int32    0+
        Leaders      []int32  0+  entity=brokerId
