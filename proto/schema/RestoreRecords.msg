# Brings partitions of topics with restore.point closer to having the offsets from StartOffset to EndOffset: see
# broker/data/replica/restoring.h. Records may be empty. The response has the partitions in the same order.
# All in-sync replicas have the records before NextOffset. Batches that don't continue the log are ignored.
# A request without partitions gets TopicDefaults: this broker's topic_defaults_text().
# With a Probe, which is a reference to an object (bucket/format/object.h), the broker only looks for that object in its own folder.
# ProbeFailure says why it hasn't found the object.
# With OnlyDescribes, nothing changes. A leader that knows the flag sets IsDescribed, and lists the transactions that it would abort.
# LacksKeptLog says that the files of an undeleted partition were gone when its leader was to take them back.
# With AcceptsLoss, a log that ends before EndOffset counts as complete, and its leader warns of that.
api RestoreRecords key=28690 versions=0 flexible=0+ listeners=broker

request
    Partitions       []Partition  0+
        TopicId      uuid         0+
        Index        int32        0+
        StartOffset  int64        0+
        EndOffset    int64        0+
        Records      records      0+
    Probe            bytes?       0+  tag=0 default=null
    OnlyDescribes    bool         0+  tag=1
    AcceptsLoss      bool         0+  tag=2

response
    ErrorCode       int16        0+
    TopicDefaults   string       0+
    Partitions      []Partition  0+
        ErrorCode   int16        0+
        NextOffset  int64        0+
        IsComplete  bool         0+
        IsDescribed       bool               0+  tag=0
        OpenTransactions  []OpenTransaction  0+  tag=1
            ProducerId    int64              0+  entity=producerId
            FirstOffset   int64              0+
        LacksKeptLog      bool               0+  tag=2
    ProbeFailure    string?      0+  tag=0 default=null
