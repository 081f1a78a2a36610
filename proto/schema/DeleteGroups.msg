api DeleteGroups key=42 versions=0-3 flexible=2+ listeners=broker

request
    GroupsNames  []string  0+  entity=groupId

response
    ThrottleTimeMs    int32                   0+
    Results           []DeletableGroupResult  0+
        GroupId       string                  0+  key entity=groupId
        ErrorCode     int16                   0+
        ErrorMessage  string?                 3+  default=null ignorable
