#include "tools/metadata/shell.h"
#include <fnmatch.h>
#include <stdio.h>

enum { WORDS_MAX = 64 };

void meta_shell_init(struct meta_shell *s, struct heap *h, const struct image *image, struct bytes *out,
                     void (*written)(void *arg), void *arg)
{
    *s = (struct meta_shell){.tree = {image, h}, .out = out, .written = written, .arg = arg};
    bytes_init(&s->cwd, h);
    tree_resolve_path("", "/", &s->cwd);
}

void meta_shell_drop(struct meta_shell *s)
{
    bytes_drop(&s->cwd);
}

static void error_print(struct meta_shell *s, const char *command, const char *path, const char *what)
{
    bytes_printf(s->out, "%s: %s: %s\n", command, path, what);
    s->failed = true;
}

/* ---- paths, with patterns ---- */

typedef void (*path_fn)(struct meta_shell *s, const char *path, const struct tree_node *n, void *arg);

struct match {
    struct meta_shell *s;
    const char *pattern; /* the path component being matched */
    const char *rest;    /* the remaining components: "" or "/…" */
    const char *base;    /* the directory's path, "" for the root */
    path_fn visit;
    void *arg;
    int found;
};

static int visit_matches_below(struct meta_shell *s, const char *base, const struct tree_node *dir,
                               const char *rest, path_fn visit, void *arg);

/* Follows the rest of the pattern below a child whose name matches. Returns true, so that the listing
 * continues. */
static bool match_child(void *arg, const char *name, const struct tree_node *n)
{
    struct match *m = arg;
    struct bytes path;

    if (fnmatch(m->pattern, name, 0) != 0)
        return true;
    bytes_init(&path, m->s->tree.heap);
    bytes_printf(&path, "%s/%s", m->base, name);
    bytes_add(&path, "", 1);
    m->found += visit_matches_below(m->s, (char *)path.p, n, m->rest, m->visit, m->arg);
    bytes_drop(&path);
    m->s->written(m->s->arg);
    return true;
}

/* Calls `visit` for all paths that match the pattern `rest` below `dir`, whose own path is `base`. `rest` is
 * "" or "/part/part…". Returns the number of matches. */
static int visit_matches_below(struct meta_shell *s, const char *base, const struct tree_node *dir,
                               const char *rest, path_fn visit, void *arg)
{
    size_t len = *rest ? strcspn(rest + 1, "/") : 0;
    struct match m = {.s = s, .base = base, .rest = rest + 1 + len, .visit = visit, .arg = arg};
    struct bytes part;
    struct tree_node n;

    if (len == 0) {
        visit(s, *base ? base : "/", dir, arg);
        return 1;
    }
    bytes_init(&part, s->tree.heap);
    bytes_add(&part, rest + 1, len);
    bytes_add(&part, "", 1);
    m.pattern = (char *)part.p;
    /* A part without wildcards is looked up directly, because a directory may have a million entries. */
    if (strpbrk(m.pattern, "*?[")) {
        if (dir->directory)
            tree_visit_children(&s->tree, dir, match_child, &m);
    } else if (tree_find_child(&s->tree, dir, m.pattern, &n)) {
        (void)match_child(&m, m.pattern, &n);
    }
    bytes_drop(&part);
    return m.found;
}

static void visit_matching_paths(struct meta_shell *s, const char *command, const char *path, path_fn visit,
                                 void *arg)
{
    struct tree_node root = tree_root();
    struct bytes full;

    bytes_init(&full, s->tree.heap);
    tree_resolve_path((char *)s->cwd.p, path, &full);
    if (visit_matches_below(s, "", &root, full.len > 1 ? (char *)full.p : "", visit, arg) == 0)
        error_print(s, command, path, "no such file or directory");
    bytes_drop(&full);
}

/* ---- commands ---- */

/* Returns true, so that the listing continues. */
static bool print_child_name(void *arg, const char *name, const struct tree_node *n)
{
    struct meta_shell *s = arg;

    (void)n;
    bytes_printf(s->out, "%s\n", name);
    s->written(s->arg);
    return true;
}

static void ls_path(struct meta_shell *s, const char *path, const struct tree_node *n, void *arg)
{
    const int *many = arg; /* the number of the command's arguments; with several, each gets a heading */

    if (!n->directory) {
        bytes_printf(s->out, "%s\n", path);
        return;
    }
    if (*many > 1)
        bytes_printf(s->out, "%s:\n", path);
    tree_visit_children(&s->tree, n, print_child_name, s);
}

static void cat_path(struct meta_shell *s, const char *path, const struct tree_node *n, void *arg)
{
    (void)arg;
    if (n->directory)
        error_print(s, "cat", path, "is a directory");
    else
        tree_cat(&s->tree, n, s->out);
}

static void cd_to_path(struct meta_shell *s, const char *path, const struct tree_node *n, void *arg)
{
    (void)arg;
    if (n->directory)
        tree_resolve_path("", path, &s->cwd);
    else
        error_print(s, "cd", path, "not a directory");
}

struct descent {
    struct meta_shell *s;
    struct bytes path; /* for `find`: the current directory */
    int depth;         /* for `tree`: the nesting depth */
};

static bool print_subtree(void *arg, const char *name, const struct tree_node *n)
{
    struct descent *d = arg;

    bytes_printf(d->s->out, "%*s%s%s\n", 2 * d->depth, "", name, n->directory ? ":" : "");
    d->s->written(d->s->arg);
    d->depth++;
    if (n->directory)
        tree_visit_children(&d->s->tree, n, print_subtree, d);
    d->depth--;
    return true;
}

static void print_tree_at_path(struct meta_shell *s, const char *path, const struct tree_node *n, void *arg)
{
    struct descent d = {.s = s};

    (void)arg;
    (void)print_subtree(&d, path, n);
}

static bool print_descendant_paths(void *arg, const char *name, const struct tree_node *n)
{
    struct descent *d = arg;
    size_t len = d->path.len;

    bytes_printf(&d->path, "/%s", name);
    bytes_add(d->s->out, d->path.p, d->path.len);
    bytes_printf(d->s->out, "\n");
    d->s->written(d->s->arg);
    if (n->directory)
        tree_visit_children(&d->s->tree, n, print_descendant_paths, d);
    d->path.len = len;
    return true;
}

static void find_below_path(struct meta_shell *s, const char *path, const struct tree_node *n, void *arg)
{
    struct descent d = {.s = s};

    (void)arg;
    bytes_init(&d.path, s->tree.heap);
    bytes_printf(s->out, "%s\n", path);
    bytes_printf(&d.path, "%s", strcmp(path, "/") == 0 ? "" : path);
    if (n->directory)
        tree_visit_children(&s->tree, n, print_descendant_paths, &d);
    bytes_drop(&d.path);
}

static const struct {
    const char *name, *help;
    path_fn visit; /* called for each path; NULL: the command takes none */
    bool needs;    /* it needs at least one path */
} commands[] = {{"cat", "cat PATH…   print files", cat_path, true},
                {"cd", "cd [PATH]   change the directory", cd_to_path, false},
                {"exit", "exit        leave the shell", NULL, false},
                {"find", "find [PATH…]  list all paths below a directory", find_below_path, false},
                {"help", "help        this text; paths may have * ? []", NULL, false},
                {"ls", "ls [PATH…]  list a directory", ls_path, false},
                {"pwd", "pwd         print the current directory", NULL, false},
                {"quit", "quit        leave the shell", NULL, false},
                {"tree", "tree [PATH…]  print a directory as an indented tree", print_tree_at_path, false}};

enum { COMMANDS_N = sizeof(commands) / sizeof(commands[0]) };

static void run_without_paths(struct meta_shell *s, const char *name)
{
    if (strcmp(name, "pwd") == 0)
        bytes_printf(s->out, "%s\n", (char *)s->cwd.p);
    else if (strcmp(name, "help") != 0)
        s->ended = true;
    else
        for (int i = 0; i < COMMANDS_N; i++)
            bytes_printf(s->out, "%s\n", commands[i].help);
}

static void run_command(struct meta_shell *s, char **words, int n)
{
    int i = 0;

    while (i < COMMANDS_N && strcmp(commands[i].name, words[0]) != 0)
        i++;
    if (i == COMMANDS_N) {
        error_print(s, words[0], "no such command", "help lists them");
    } else if (!commands[i].visit) {
        run_without_paths(s, words[0]);
    } else if (n > 1) {
        for (int k = 1; k < n; k++)
            visit_matching_paths(s, words[0], words[k], commands[i].visit, &(int){n - 1});
    } else if (commands[i].needs) {
        error_print(s, words[0], "a path is missing", "help shows the usage");
    } else {
        /* Without a path, cd goes to the root, and the other commands take the current directory. */
        const char *path = strcmp(words[0], "cd") == 0 ? "/" : "";

        visit_matching_paths(s, words[0], path, commands[i].visit, &(int){1});
    }
}

void meta_shell_run(struct meta_shell *s, const char *line)
{
    char *copy = heap_str(s->tree.heap, SLICE(line));
    char *rest = copy;
    char *words[WORDS_MAX];
    char *word;
    int n = 0;

    while (n < WORDS_MAX && (word = strsep(&rest, " \t\r\n")))
        if (*word)
            words[n++] = word;
    if (n > 0 && words[0][0] != '#')
        run_command(s, words, n);
    heap_free(s->tree.heap, copy);
    s->written(s->arg);
}

/* ---- completion ---- */

struct completion {
    struct bytes word; /* the input up to the last '/', followed by the current candidate */
    size_t head;
    const char *begin; /* the input after the last '/' */
    void (*visit)(void *arg, const char *word);
    void *arg;
};

static bool offer_completion(void *arg, const char *name, const struct tree_node *n)
{
    struct completion *c = arg;

    if (strncmp(name, c->begin, strlen(c->begin)) != 0)
        return true;
    c->word.len = c->head;
    bytes_printf(&c->word, "%s%s", name, n->directory ? "/" : "");
    bytes_add(&c->word, "", 1);
    c->visit(c->arg, (char *)c->word.p);
    return true;
}

void meta_shell_complete(struct meta_shell *s, const char *line, size_t *from,
                         void (*visit)(void *arg, const char *word), void *arg)
{
    struct completion c = {.visit = visit, .arg = arg};
    struct bytes path, full;
    struct tree_node dir;

    for (*from = strlen(line); *from > 0 && !strchr(" \t", line[*from - 1]);)
        --*from;
    if (strspn(line, " \t") == *from) { /* the line's first word is a command */
        for (int i = 0; i < COMMANDS_N; i++)
            if (strncmp(commands[i].name, line + *from, strlen(line + *from)) == 0)
                visit(arg, commands[i].name);
        return;
    }
    bytes_init(&c.word, s->tree.heap);
    bytes_init(&path, s->tree.heap);
    bytes_init(&full, s->tree.heap);
    /* Any other word is a path. Offer those children of its directory that begin with its last part. */
    const char *slash = strrchr(line + *from, '/');
    c.begin = slash ? slash + 1 : line + *from;
    bytes_add(&c.word, line + *from, (size_t)(c.begin - (line + *from)));
    c.head = c.word.len;
    bytes_add(&path, c.word.p, c.word.len);
    bytes_add(&path, "", 1);
    tree_resolve_path((char *)s->cwd.p, (char *)path.p, &full);
    if (tree_find(&s->tree, (char *)full.p, &dir) && dir.directory)
        tree_visit_children(&s->tree, &dir, offer_completion, &c);
    bytes_drop(&full);
    bytes_drop(&path);
    bytes_drop(&c.word);
}
