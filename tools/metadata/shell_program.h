/* Loads the metadata that the metadata shell shows. `weir metadata shell` uses this module, and so does the
 * shell's version with a line editor in weir-console. */
#pragma once
#include "config/config.h"
#include "tools/metadata/cmd_metadata.h"
#include "tools/metadata/shell.h"

/* clang-format off */
#define METADATA_SHELL_FLAGS                                                                                   \
    {"at", 0, FLAG_TEXT, "OFFSET|TIME", NULL, NULL, "show the metadata as it was at this offset or time"},                               \
    {"script", 0, FLAG_TEXT, "FILE", NULL, NULL, "run the commands in this file, one per line"},                                      \
    {"snapshot", 's', FLAG_TEXT, "FILE", NULL, NULL, "the metadata to read; Kafka's shell takes the path with this flag"},                   \
    {"directory", 'd', FLAG_TEXT, "DIR", NULL, NULL, "the metadata to read; Kafka's shell takes the path with this flag"}
/* clang-format on */

struct metadata_shell {
    struct meta_location place;
    struct meta_walk walk;
    struct image *image;
    struct meta_shell shell; /* writes to t->out */
    int words;               /* the index of the shell command in t->flags.rest */
};
/* Loads the metadata that the flags name, and prepares the shell. Returns false after printing an error. */
bool metadata_shell_open(struct tool *t, struct metadata_shell *m);
void metadata_shell_close(struct metadata_shell *m);
