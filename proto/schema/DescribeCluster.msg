# BrokerEpoch is ours: it changes each time a broker registers, which is how `weir roll` knows that a restart happened.
# So is SchemaRegistry: the URL of the schema registry of the broker that responds.
api DescribeCluster key=60 versions=0-2 flexible=0+ listeners=broker,controller

request
    IncludeClusterAuthorizedOperations  bool  0+
    EndpointType                        int8  1+  default=1
    IncludeFencedBrokers                bool  2+

response
    ThrottleTimeMs               int32                    0+
    ErrorCode                    int16                    0+
    ErrorMessage                 string?                  0+  default=null
    EndpointType                 int8                     1+  default=1
    ClusterId                    string                   0+
    ControllerId                 int32                    0+  default=-1 entity=brokerId
    Brokers                      []DescribeClusterBroker  0+
        BrokerId                 int32                    0+  key entity=brokerId
        Host                     string                   0+
        Port                     int32                    0+
        Rack                     string?                  0+  default=null
        IsFenced                 bool                     2+
        BrokerEpoch              int64                    0+  tag=0x7000 default=-1
    ClusterAuthorizedOperations  int32                    0+  default=-2147483648
    SchemaRegistry               string?                  0+  tag=0x7000 default=null
