data UnregisterControllerRecord metadata=29 versions=0 flexible=0+

    ControllerId  int32  0+
