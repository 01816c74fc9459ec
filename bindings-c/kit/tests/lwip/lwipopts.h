// lwIP's defaults, which have sockets with POSIX names. The test chooses the errno on the command line.
