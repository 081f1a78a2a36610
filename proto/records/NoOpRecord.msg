data NoOpRecord metadata=20 versions=0 flexible=0+

    # weir's own: with a TopicId, the record is about a deleted topic (metadata/kinds/deleted_topics.h).
    TopicId      uuid     0+  tag=0x7000
    DeletedMs    int64    0+  tag=0x7001
    DeletedBy    string   0+  null=0+ tag=0x7002 default=null
    Records      bytes    0+  null=0+ tag=0x7003 default=null
    UndeletedId  uuid     0+  tag=0x7004
    EndOffsets   []int64  0+  tag=0x7005
