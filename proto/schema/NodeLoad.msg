# `weir top` asks each broker who has caused its load in the last seconds (broker/request/load_meter.h).
# Order and View are those of cluster/load.h. The response has at most Limit rows of each view, the busiest first.
api NodeLoad key=28692 versions=0 flexible=0+ listeners=broker

request
    Order  int8   0+
    Limit  int32  0+
    # For `weir cost`: asks for the response's tagged fields. A broker of 0.4.0 ignores it.
    WithCost  bool  0+  tag=0

response
    ErrorCode     int16    0+
    ErrorMessage  string?  0+  default=null
    # All that are registered, whether they run or not.
    Brokers       []int32  0+  entity=brokerId
    Rows          []Row    0+
        View          int8     0+
        # These five fields name the row. Null and -1 mean that the view lacks the field, or that there were too many names to keep them all.
        User          bytes?   0+  default=null
        ClientId      bytes?   0+  default=null
        Address       bytes?   0+  default=null
        Topic         bytes?   0+  default=null
        Partition     int32    0+  default=-1
        Software      bytes?   0+  default=null
        # In one second.
        Requests      float64  0+
        BytesIn       float64  0+
        BytesOut      float64  0+
        Errors        float64  0+
        LastError     int16    0+
        # The share of the time in which a quota or a slow disk made the client wait, from 0 to 1.
        Throttled     float64  0+
        IsOverQuota   bool     0+
    # The rates are averages over ObservedMs (broker/request/cost_meter.h). Reads of topics have been noted for UptimeMs.
    ObservedMs     int64     0+  tag=0 default=-1
    UptimeMs       int64     0+  tag=1
    # The rack of each element of client.rack.ranges.
    ClientRacks    []string  0+  tag=2
    HasBucket      bool      0+  tag=3
    # Whether weir.version allows tiered storage.
    AllowsTiers    bool      0+  tag=4
    Costs          []Cost    0+  tag=5
        # The row is about a topic, or else about a user. The other fields are those of struct cost_row (cluster/cost.h).
        IsTopic    bool       0+
        Name       bytes      0+
        Rates      []float64  0+
        KnownMs    int64      0+
        UnreadMs   int64      0+
