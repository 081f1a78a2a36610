#include "tools/node/local_nodes.h"
#include "base/text/text.h"
#include "base/whole_file.h"
#include "broker/server/node_presets.h"
#include "config/config.h"
#include "config/rows.h"
#include "log/dir/dir.h"
#include "net/own_address.h"
#include <dirent.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Reads the command line of a process. Returns the number of arguments, or 0 if the process has ended or belongs to another user. */
static int read_command_line(struct tool *t, int pid, char ***out)
{
    char path[64];
    struct bytes text;
    int n = 0, at = 0;

    snprintf(path, sizeof(path), "/proc/%d/cmdline", pid);
    FILE *f = fopen(path, "r");
    if (!f)
        return 0;
    bytes_init(&text, t->heap);
    for (int c = fgetc(f); c != EOF; c = fgetc(f)) {
        *bytes_more(&text, 1) = (uint8_t)c;
        n += c == 0;
    }
    fclose(f);
    *out = arena_alloc(&t->arena, (size_t)(n + 1) * sizeof(**out));
    const char *word = arena_str(&t->arena, bytes_slice(&text));
    for (int i = 0; i < n; i++) {
        (*out)[i] = (char *)word + at;
        at += (int)strlen(word + at) + 1;
    }
    bytes_drop(&text);
    return n;
}

/* Reads the node's settings file below the root directory of its process, because the node may run in a container. A file that
 * can't be read is ignored. */
static void file_settings_read(struct tool *t, struct local_node *p, const char *file)
{
    const char *path =
        arena_printf(&t->arena, *file == '/' ? "/proc/%d/root%s" : "/proc/%d/cwd/%s", p->pid, file);
    struct properties of_file = {0};
    struct bytes text;

    bytes_init(&text, t->heap);
    if (!whole_file_read(t->io, path, SIZE_MAX, &text))
        properties_parse(&t->arena, bytes_slice(&text), &of_file);
    bytes_drop(&text);
    const char *id = properties_get(&of_file, "node.id"), *roles = properties_get(&of_file, "process.roles");
    if (id)
        p->id = arena_str(&t->arena, slice_trim(SLICE(id)));
    if (roles)
        p->roles = roles;
}

/* Finds node.id and process.roles in the arguments and the file. The arguments override the file. */
static void settings_read(struct tool *t, struct local_node *p, char **words, int n, int from)
{
    const char *file = NULL;
    struct property one;

    p->id = "1"; /* the id of a node without a settings file */
    p->roles = "broker,controller";
    for (int i = from; i < n; i++) {
        if ((strcmp(words[i], "--config") == 0 || strcmp(words[i], "-c") == 0) && i + 1 < n)
            file = words[i + 1];
        else if (strncmp(words[i], "--config=", 9) == 0)
            file = words[i] + 9;
        else if (i == from && words[i][0] != '-')
            file = words[i];
    }
    if (file)
        file_settings_read(t, p, file);
    for (int i = from; i < n; i++)
        if (property_parse(&t->arena, words[i], &one)) {
            if (strcmp(one.name, "node.id") == 0)
                p->id = one.value;
            if (strcmp(one.name, "process.roles") == 0)
                p->roles = one.value;
        }
}

/* Finds an open file of the process whose path ends in `suffix`, and returns the path without it. NULL: there is none. */
static const char *find_open_file(struct tool *t, int pid, const char *suffix)
{
    DIR *dir = opendir(arena_printf(&t->arena, "/proc/%d/fd", pid));
    const ssize_t len = (ssize_t)strlen(suffix);
    const char *found = NULL;
    char path[PATH_MAX];

    for (struct dirent *e; dir && !found && (e = readdir(dir));) {
        ssize_t n = readlinkat(dirfd(dir), e->d_name, path, sizeof(path));

        if (n >= len && memcmp(path + n - len, suffix, (size_t)len) == 0)
            found = arena_str(&t->arena, slice_of(path, (size_t)(n - len)));
    }
    if (dir)
        closedir(dir);
    return found;
}

/* Reads the node's id from its log directory, because the arguments and the settings file may not have it. */
static void directory_read(struct tool *t, struct local_node *p)
{
    struct log_meta meta;

    p->dir = find_open_file(t, p->pid, "/.lock");
    if (!p->dir || log_meta_read(t->io, arena_printf(&t->arena, "/proc/%d/root%s", p->pid, p->dir), &meta))
        return;
    p->id = arena_printf(&t->arena, "%d", meta.node_id);
    p->cluster_id = arena_str(&t->arena, SLICE(meta.cluster_id));
}

static struct local_node *node_from_process(struct tool *t, int pid)
{
    char **words;
    int n = read_command_line(t, pid, &words), from;

    if (n >= 2 && strcmp(basename(words[0]), "weir") == 0 && strcmp(words[1], "server") == 0)
        from = 2;
    else if (n >= 1 && strncmp(basename(words[0]), "kafka-server-start", 18) == 0)
        from = 1;
    else
        return NULL;
    struct local_node *p = arena_alloc(&t->arena, sizeof(*p));
    p->pid = pid;
    settings_read(t, p, words, n, from);
    directory_read(t, p);
    return p;
}

struct local_node *local_nodes_find(struct tool *t)
{
    DIR *dir = opendir("/proc");
    struct local_node *first = NULL, **end = &first;

    for (struct dirent *e = dir ? readdir(dir) : NULL; e; e = readdir(dir)) {
        int pid = atoi(e->d_name);

        if (pid > 0 && pid != getpid() && (*end = node_from_process(t, pid)))
            end = &(*end)->next;
    }
    if (dir)
        closedir(dir);
    return first;
}

int local_kafka_arguments(struct tool *t, const char *settings, char ***out)
{
    struct stat wanted, its;
    DIR *dir = stat(settings, &wanted) == 0 ? opendir("/proc") : NULL;
    int found = 0;

    for (struct dirent *e; dir && !found && (e = readdir(dir));) {
        const int pid = atoi(e->d_name), n = pid > 0 ? read_command_line(t, pid, out) : 0;

        for (int i = 1; i < n; i++) {
            const char *file = (*out)[i];

            if (strcmp((*out)[i - 1], "kafka.Kafka") == 0 &&
                stat(*file == '/' ? file : arena_printf(&t->arena, "/proc/%d/cwd/%s", pid, file), &its) ==
                    0 &&
                its.st_dev == wanted.st_dev && its.st_ino == wanted.st_ino)
                found = n;
        }
    }
    if (dir)
        closedir(dir);
    return found;
}

/* ---- its ports ---- */

/* `table` is one of the kernel's lists of TCP sockets. */
static bool listens_on_port(struct tool *t, int pid, const char *table, uint16_t port)
{
    enum { LISTENING = 0x0a };
    FILE *f = fopen(table, "re");
    char line[256];
    bool listens = false;

    while (f && !listens && fgets(line, sizeof(line), f)) {
        unsigned its_port, state;
        unsigned long inode;

        if (sscanf(line, "%*s %*[^:]:%x %*s %x %*s %*s %*s %*s %*s %lu", &its_port, &state, &inode) == 3 &&
            state == LISTENING && its_port == port)
            listens = find_open_file(t, pid, arena_printf(&t->arena, "socket:[%lu]", inode)) != NULL;
    }
    if (f)
        fclose(f);
    return listens;
}

bool local_node_listens_at(struct tool *t, const struct local_node *node, const char *addresses)
{
    for (char *rest = arena_str(&t->arena, SLICE(addresses)); rest;) {
        const char *address = strsep(&rest, ",");
        struct slice host;
        struct addr at;
        uint16_t port;
        int n;

        if (config_parse_host_port(slice_trim(SLICE(address)), &host, &port) &&
            (listens_on_port(t, node->pid, "/proc/net/tcp", port) ||
             listens_on_port(t, node->pid, "/proc/net/tcp6", port)) &&
            addr_resolve(t->io, arena_str(&t->arena, host), port, &at, 1, &n) == E_OK && n == 1 &&
            is_own_address(t->io, &at))
            return true;
    }
    return false;
}

/* ---- its log ---- */

void local_node_read_log(const struct local_node *node, size_t max, struct bytes *out)
{
    char path[64], command[96];
    struct stat st;

    snprintf(path, sizeof(path), "/proc/%d/fd/2", node->pid);
    snprintf(command, sizeof(command), "journalctl -q --no-pager -n 2000 _PID=%d 2>/dev/null", node->pid);
    bool is_file = stat(path, &st) == 0 && S_ISREG(st.st_mode);
    FILE *f = is_file ? fopen(path, "r") : popen(command, "r");
    if (!f)
        return;
    if (is_file && (size_t)st.st_size > max)
        fseek(f, -(long)max, SEEK_END);
    for (size_t n = 1; n > 0;) {
        uint8_t *to = bytes_more(out, 4096);

        n = fread(to, 1, 4096, f);
        out->len -= 4096 - n;
    }
    if (is_file)
        fclose(f);
    else
        pclose(f);
    if (out->len > max) {
        memmove(out->p, out->p + out->len - max, max);
        out->len = max;
    }
}
