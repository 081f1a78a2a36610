/* The exit codes of the programs weir and weir-console. */
#pragma once

enum {
    EXIT_OK = 0,
    EXIT_FAILED = 1,    /* a sentence on stderr says why */
    EXIT_USAGE = 2,     /* the arguments are wrong */
    EXIT_UNCHECKED = 3, /* a check couldn't look at everything */
    EXIT_AGAIN = 75,    /* a server can't resolve a host name yet, and may start later */
    EXIT_CONFIG = 78,   /* the settings of a server are wrong, and trying again doesn't help */
    /* The reader of stdout, such as head(1), has closed the pipe. No error message is printed. A shell
     * reports the same code for a program that SIGPIPE ends. */
    EXIT_PIPE_CLOSED = 141,
};
