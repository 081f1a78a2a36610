/* The commands of the metadata shell: ls cat cd pwd tree find help exit. They show one image as a file system.
 * Each part of a path may have * ? [] as file names do in a shell.
 * Pure: lines come in, text goes out.
 * Loop: any. Memory: the shell's own few hundred bytes. The image and `out` belong to the caller. */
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
/* Lists the possible completions of a line's last word, sorted. Directories end with '/'. from: where that word begins in the
 * line. */
void meta_shell_complete(struct meta_shell *s, const char *line, size_t *from,
                         void (*each)(void *arg, const char *word), void *arg);
