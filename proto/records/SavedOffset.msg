# weir's own: the offset that a group had committed in a partition of a deleted topic, kept while the topic can be undeleted. Kafka and
# weir 0.4.0 skip records of this type. broker/services/group/saved_offsets.c has the rules.
record SavedOffset type=28672 topic=__consumer_offsets

key versions=0 flexible=none
    group      string  0
    topicId    uuid    0
    partition  int32   0

value versions=0 flexible=0+
    offset    int64   0+
    metadata  string  0+
    # What an open transaction was committing at the deletion. The transaction's end isn't known.
    pendingOffset  int64  0+  tag=0 default=-1
