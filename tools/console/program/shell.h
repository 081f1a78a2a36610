/* Runs `weir metadata shell` with a line editor. Unlike console.h, this header needs no librdkafka. */
#pragma once

/* Runs the command with these arguments. Returns the exit code. */
int console_metadata_shell(int argc, char **argv, const char *default_brokers);
