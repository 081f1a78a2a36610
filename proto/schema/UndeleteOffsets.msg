# Gives the groups the offsets that they had in a deleted topic, while that topic is being undeleted as TopicId. A broker responds for the
# partitions of __consumer_offsets that it leads, out of PartitionCount. Send it again as long as anything is Remaining: that is harmless.
# Restored counts the groups that have their offsets back. BusyGroups have members, so they get no offsets; these are the ones that they lack.
# PendingOffsets were in open transactions at the deletion, which may have committed since. The groups get the offsets before those.
# EndOffsets has the end of each partition of the undeleted topic. No group gets an offset beyond that.
api UndeleteOffsets key=28702 versions=0 flexible=0+ listeners=broker

request
    DeletedTopicId  uuid     0+
    TopicId         uuid     0+
    EndOffsets      []int64  0+

response
    ErrorCode       int16          0+
    PartitionCount  int32          0+
    Coordinators    []Coordinator  0+
        Partition   int32        0+
        ErrorCode   int16        0+
        Remaining   int32        0+
        Restored    int32        0+
        BusyGroups  []BusyGroup  0+
            GroupId  string    0+
            Offsets  []Offset  0+
                Partition  int32  0+
                Offset     int64  0+
        PendingOffsets  []PendingOffset  0+
            GroupId    string  0+
            Partition  int32   0+
            Offset     int64   0+
