# Lists, undeletes or purges deleted topics: see metadata/decide/undelete.c. proto/undelete_codes.h has Action and Demand. Each may be repeated.
# TopicId names the deleted topic. If it is zero, the response lists the newest deleted topics: all, or those that were called Name.
# To begin an undeletion, Name is the topic's new name, and Logs has what the brokers have responded to KeptLogs.
# With Replaces, a topic of that name is deleted. If that topic was itself undeleted, ReplacesUndeleted is needed too.
# The response describes the deleted topics after the change, the newest first. Omitted counts those that it has no room for.
# While a topic is being undeleted, UndeletedId is its new id. A request with its TopicId then also gets its Partitions.
# A leader whose log reaches EndOffset has all acknowledged records.
api UndeleteTopic key=28700 versions=0 flexible=0+ listeners=broker,controller

request
    Action              int8     0+
    TopicId             uuid     0+
    Name                string?  0+  default=null entity=topicName
    Replaces            bool     0+
    ReplacesUndeleted   bool     0+
    Demand              int8     0+
    ValidateOnly        bool     0+
    Logs                []Log    0+
        PartitionIndex  int32    0+
        BrokerId        int32    0+  entity=brokerId
        DirectoryId     uuid     0+
        InSyncEnd       int64    0+  default=-1

response
    ErrorCode          int16        0+
    ErrorMessage       string?      0+  default=null
    Omitted            int32        0+
    Topics             []Topic      0+
        TopicId        uuid         0+
        Name           string       0+  entity=topicName
        NumPartitions  int32        0+
        DeletedMs      int64        0+
        DeletedBy      string?      0+  default=null
        ExpiresMs      int64        0+
        UndeletedId    uuid         0+
        UndeletedName  string       0+  entity=topicName
    Partitions         []Partition  0+
        LeaderId       int32        0+  entity=brokerId
        EndOffset      int64        0+
