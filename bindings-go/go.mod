module tenure

go 1.21
