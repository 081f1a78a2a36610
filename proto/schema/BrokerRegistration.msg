api BrokerRegistration key=62 versions=0-4 flexible=0+ listeners=controller

request
    BrokerId                 int32       0+  entity=brokerId
    ClusterId                string      0+
    IncarnationId            uuid        0+
    Listeners                []Listener  0+
        Name                 string      0+  key
        Host                 string      0+
        Port                 uint16      0+
        SecurityProtocol     int16       0+
    Features                 []Feature   0+
        Name                 string      0+  key
        MinSupportedVersion  int16       0+
        MaxSupportedVersion  int16       0+
    Rack                     string?     0+
    IsMigratingZkBroker      bool        1+
    LogDirs                  []uuid      2+  ignorable
    PreviousBrokerEpoch      int64       3+  default=-1 ignorable
    # weir's own: the broker has read the metadata first. So PreviousBrokerEpoch is its newest registration that had committed by then.
    HasReadMetadata          bool        0+  tag=0x7000

response
    ThrottleTimeMs  int32  0+
    ErrorCode       int16  0+
    BrokerEpoch     int64  0+  default=-1
    # weir's own: PreviousBrokerEpoch is the epoch that this registration has replaced.
    PreviousEpochMatches  bool  0+  tag=0x7000
