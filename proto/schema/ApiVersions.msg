api ApiVersions key=18 versions=0-5 flexible=3+ listeners=broker,controller

request
    ClientSoftwareName     string   3+  ignorable
    ClientSoftwareVersion  string   3+  ignorable
    ClusterId              string?  5+  default=null ignorable
    NodeId                 int32    5+  default=-1 ignorable

response
    ErrorCode               int16                  0+
    ApiKeys                 []ApiVersion           0+
        ApiKey              int16                  0+  key
        MinVersion          int16                  0+
        MaxVersion          int16                  0+
    ThrottleTimeMs          int32                  1+  ignorable
    SupportedFeatures       []SupportedFeatureKey  3+  tag=0 ignorable
        Name                string                 3+  key
        MinVersion          int16                  3+
        MaxVersion          int16                  3+
    FinalizedFeaturesEpoch  int64                  3+  tag=1 default=-1 ignorable
    FinalizedFeatures       []FinalizedFeatureKey  3+  tag=2 ignorable
        Name                string                 3+  key
        MaxVersionLevel     int16                  3+
        MinVersionLevel     int16                  3+
    ZkMigrationReady        bool                   3+  tag=3 ignorable
