# weir's own: tiered storage was turned off for the partition's topic.
data RemoveTierRecord metadata=28673 versions=0 flexible=0+

    TopicId      uuid   0+
    PartitionId  int32  0+
