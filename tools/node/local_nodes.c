#include "tools/node/local_nodes.h"
#include "base/libc.h"
#include "base/system/system.h"
#include "base/text/text.h"
#include "base/whole_file.h"
#include "broker/server/node_presets.h"
#include "config/config.h"
#include "config/rows.h"
#include "log/dir/dir.h"
#include "net/own_address.h"
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* Reads the node's settings file below the root directory of its process, because the node may run in a
 * container. A file that can't be read is ignored, and so is a pipe, which the node has emptied. */
static void file_settings_read(struct tool *t, struct local_node *p, const char *file)
{
    const char *path = system_path_in_process(&t->arena, p->pid, file);
    struct properties of_file = {0};
    struct bytes text;
    struct stat st;

    bytes_init(&text, t->heap);
    if (stat(path, &st) == 0 && S_ISREG(st.st_mode) && !whole_file_read(t->io, path, SIZE_MAX, &text))
        properties_parse(&t->arena, bytes_slice(&text), &of_file);
    bytes_drop(&text);
    const char *id = properties_get(&of_file, "node.id");
    const char *roles = properties_get(&of_file, "process.roles");
    if (id)
        p->id = arena_str(&t->arena, slice_trim(SLICE(id)));
    if (roles)
        p->roles = roles;
}

/* Finds node.id and process.roles in the node's arguments, which are the `words` from index `from` on, and in
 * the settings file that they name. The arguments override the file. */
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

/* Reads the node's id from its log directory, because the arguments and the settings file may not have it. */
static void directory_read(struct tool *t, struct local_node *p)
{
    struct log_meta meta;

    p->dir = system_find_open_file(&t->arena, p->pid, "/.lock");
    if (!p->dir || log_meta_read(t->io, system_path_in_process(&t->arena, p->pid, p->dir), &meta))
        return;
    p->id = arena_printf(&t->arena, "%d", meta.node_id);
    p->cluster_id = arena_str(&t->arena, SLICE(meta.cluster_id));
}

/* Returns NULL unless the process is `weir server`, under that name or that of Kafka's script. */
static struct local_node *node_from_process(struct tool *t, const struct system_process *process)
{
    char **words = process->words;
    const int n = process->n_words;
    int from; /* the index of the first argument after the command's name */

    if (n >= 2 && strcmp(basename(words[0]), "weir") == 0 && strcmp(words[1], "server") == 0)
        from = 2;
    else if (n >= 1 && slice_starts_with(SLICE(basename(words[0])), "kafka-server-start"))
        from = 1;
    else
        return NULL;
    struct local_node *p = arena_alloc(&t->arena, sizeof(*p));
    p->pid = process->pid;
    settings_read(t, p, words, n, from);
    directory_read(t, p);
    return p;
}

struct local_node *local_nodes_find(struct tool *t)
{
    struct local_node *first = NULL;
    struct local_node **end = &first;

    for (const struct system_process *p = system_list_processes(&t->arena); p; p = p->next) {
        if (p->pid == getpid())
            continue;
        *end = node_from_process(t, p);
        if (*end)
            end = &(*end)->next;
    }
    return first;
}

int local_kafka_arguments(struct tool *t, const char *settings, char ***out)
{
    struct stat wanted, its;

    if (stat(settings, &wanted) != 0)
        return 0;
    /* The settings file follows Kafka's main class. Files are compared by inode, because the JVM may know the
     * file by another path. */
    for (const struct system_process *p = system_list_processes(&t->arena); p; p = p->next)
        for (int i = 1; i < p->n_words; i++)
            if (strcmp(p->words[i - 1], "kafka.Kafka") == 0 &&
                stat(system_path_in_process(&t->arena, p->pid, p->words[i]), &its) == 0 &&
                its.st_dev == wanted.st_dev && its.st_ino == wanted.st_ino) {
                *out = p->words;
                return p->n_words;
            }
    return 0;
}

/* ---- its ports ---- */

bool local_node_listens_at(struct tool *t, const struct local_node *node, const char *addresses)
{
    for (char *rest = arena_str(&t->arena, SLICE(addresses)); rest;) {
        const char *address = strsep(&rest, ",");
        struct slice host;
        struct addr at;
        uint16_t port;
        int n;

        if (config_parse_host_port(slice_trim(SLICE(address)), &host, &port) &&
            system_process_listens(&t->arena, node->pid, port) &&
            addr_resolve(t->io, arena_str(&t->arena, host), port, &at, 1, &n) == E_OK && n == 1 &&
            is_own_address(t->io, &at))
            return true;
    }
    return false;
}

/* ---- its log ---- */

void local_node_read_log(struct tool *t, const struct local_node *node, size_t max, struct bytes *out)
{
    const char *path = system_path_of_stderr(&t->arena, node->pid);
    char command[96];
    struct stat st;

    snprintf(command, sizeof(command), "journalctl -q --no-pager -n 2000 _PID=%d 2>/dev/null", node->pid);
    bool is_file = stat(path, &st) == 0 && S_ISREG(st.st_mode);
    FILE *f = is_file ? fopen(path, "r") : popen(command, "r");
    if (!f)
        return;
    if (is_file && (size_t)st.st_size > max)
        fseek(f, -(long)max, SEEK_END);
    while (!feof(f) && !ferror(f)) {
        uint8_t block[4096];

        bytes_add(out, block, fread(block, 1, sizeof(block), f));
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
