module weir.invalid/packages/go

go 1.27
