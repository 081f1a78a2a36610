data TopicRecord metadata=2 versions=0 flexible=0+

    Name     string  0+  entity=topicName
    TopicId  uuid    0+
    # weir's own: the user whose account it counts in (metadata/kinds/owners.c).
    Owner    string  0+  null=0+ tag=0x7000 default=null
