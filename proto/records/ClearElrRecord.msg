data ClearElrRecord metadata=28 versions=0 flexible=0+

    TopicName  string  0+  entity=topicName    # empty: every topic
