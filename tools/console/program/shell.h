/* The line editor of the metadata shell. Unlike console.h, it needs no librdkafka. */
#pragma once

/* Runs the command with these arguments. Returns the exit code. */
int console_metadata_shell(int argc, char **argv);
