# `weir consumer-groups` asks a coordinator how far its groups are behind, and why (broker/monitor/lag_verdict.h).
# The response leaves out a group that the user may not describe, or that the broker hasn't measured yet.
api GroupLag key=28696 versions=0 flexible=0+ listeners=broker

request
    GroupIds  []string  0+  entity=groupId

response
    Groups             []Group  0+
        GroupId        string   0+  entity=groupId
        # The age of the oldest record that the group hasn't committed. -1: unknown.
        AgeMs          int64    0+
        # Where that record is. Topic is empty if there is none, or if the user may not describe the topic.
        Topic          string   0+  entity=topicName
        Partition      int32    0+
        Offset         int64    0+
        # Of AgeMs in the last minute: growing, steady or shrinking. Empty: unknown.
        Trend          string   0+
        # One of the words of proto/lag_codes.h, and a sentence about it. Both are empty if the group keeps up.
        Cause          string   0+
        Detail         string   0+
        # As in RecordAges, for the record that retention deletes first.
        RetentionUsed  int16    0+
        # The records that were deleted before the group committed them: the log's start minus the committed offset, in all partitions.
        LostRecords    int64    0+
        # AgeMs may be too low, because some partition couldn't be measured.
        IsLowerBound   bool     0+  tag=0
        # The group's consumers have ended several times without getting past Offset.
        KeepsRestarting  bool   0+  tag=1
