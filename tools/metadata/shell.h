/* The commands of the metadata shell: ls, cat, cd, pwd, tree, find, help and exit. They show the cluster's
 * metadata at one moment (an *image*) as a file system. Each part of a path may have the wildcards * ? [], as
 * in a Unix shell. This module does no I/O: lines come in, and text goes out.
 * Loop: any. Memory: the shell needs only a few hundred bytes. The image and `out` belong to the caller. */
#pragma once
#include "tools/metadata/tree.h"

struct meta_shell {
    struct tree tree;
    struct bytes cwd;
    struct bytes *out;
    void (*written)(void *arg); /* called periodically; may print and empty `out` */
    void *arg;
    bool failed; /* a command has failed since the start */
    bool ended;  /* exit was typed */
};
void meta_shell_init(struct meta_shell *s, struct heap *h, const struct image *image, struct bytes *out,
                     void (*written)(void *arg), void *arg);
void meta_shell_drop(struct meta_shell *s);
void meta_shell_run(struct meta_shell *s, const char *line);
/* Calls `visit` for the possible completions of the line's last word, in sorted order. Directories end with
 * '/'. Sets *from to where that word begins in the line. */
void meta_shell_complete(struct meta_shell *s, const char *line, size_t *from,
                         void (*visit)(void *arg, const char *word), void *arg);
