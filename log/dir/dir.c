#include "log/dir/dir.h"
#include "base/libc.h"
#include "base/text/properties.h"
#include "base/text/text.h"
#include "base/whole_file.h"
#include "log/dir/checkpoint.h"
#include "log/dir/removals.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define META_FILE  "meta.properties"
#define LOCK_FILE  ".lock"
#define CLEAN_FILE ".kafka_cleanshutdown"
#define BOOT_FILE  "weir-boot-id"
#define KAFKA_FILE "weir-from-kafka"
enum { SMALL_MAX = 65536 };

static enum err read_small_file(struct io *io, const char *dir, const char *name, struct bytes *out)
{
    char *path = path_join(io_heap(io), dir, name);
    enum err err;

    bytes_init(out, io_heap(io));
    err = whole_file_read(io, path, SMALL_MAX, out);
    if (!err)
        *bytes_more(out, 1) = 0;
    heap_free(io_heap(io), path);
    return err;
}

/* Reads a properties file. E_MALFORMED: it can't be parsed, or its version isn't `version`. */
static enum err properties_read(struct io *io, const char *dir, const char *name, const char *version,
                                struct arena *a, struct properties *out)
{
    struct bytes text;
    enum err err = read_small_file(io, dir, name, &text);

    if (!err && properties_parse(a, SLICE((char *)text.p), out))
        err = E_MALFORMED;
    bytes_drop(&text);
    if (err)
        return err;
    const char *found = properties_get(out, "version");
    return found && strcmp(found, version) == 0 ? E_OK : E_MALFORMED;
}

/* ---- meta.properties ---- */

static bool meta_parse(const struct properties *p, struct log_meta *out)
{
    const char *cluster = properties_get(p, "cluster.id"), *node = properties_get(p, "node.id");
    const char *directory = properties_get(p, "directory.id");
    int64_t n;

    if (!cluster || !*cluster || strlen(cluster) >= sizeof out->cluster_id || !node ||
        !slice_int(SLICE(node), 0, INT32_MAX, &n) || !directory ||
        !uuid_parse(SLICE(directory), &out->directory_id))
        return false;
    out->node_id = (int32_t)n;
    memcpy(out->cluster_id, cluster, strlen(cluster) + 1);
    return true;
}

enum err log_meta_read(struct io *io, const char *dir, struct log_meta *out)
{
    struct properties p;
    struct arena arena;

    arena_init(&arena, io_heap(io), SIZE_MAX);
    enum err err = properties_read(io, dir, META_FILE, "1", &arena, &p);
    if (!err && !meta_parse(&p, out))
        err = E_MALFORMED;
    arena_drop(&arena);
    return err;
}

static enum err check_file(struct io *io, const char *dir, const char *name)
{
    char *path = path_join(io_heap(io), dir, name);
    const enum err err = path_check_writable(io, path);

    heap_free(io_heap(io), path);
    return err;
}

bool log_meta_is_missing(struct io *io, const char *dir)
{
    return check_file(io, dir, META_FILE) == E_NOENT;
}

bool log_dir_ignores_case(struct io *io, const char *dir)
{
    return check_file(io, dir, "META.PROPERTIES") == E_OK;
}

enum err log_meta_write(struct io *io, const char *dir, const struct log_meta *meta)
{
    char id[UUID_TEXT_LEN + 1];
    struct bytes text;
    enum err err;

    uuid_text(meta->directory_id, id);
    bytes_init(&text, io_heap(io));
    bytes_printf(&text, "#\nversion=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n", meta->cluster_id,
                 meta->node_id, id);
    err = whole_file_replace(io, dir, META_FILE, bytes_slice(&text));
    bytes_drop(&text);
    return err;
}

enum err log_dir_make(struct io *io, const char *dir)
{
    char *prefix = heap_str(io_heap(io), SLICE(dir));
    enum err err = E_OK;

    for (char *slash = prefix; !err && *slash;) {
        slash++;
        slash += strcspn(slash, "/");
        char was = *slash;
        *slash = 0;
        err = dir_make(io, prefix);
        if (err == E_EXISTS)
            err = E_OK;
        *slash = was;
    }
    heap_free(io_heap(io), prefix);
    return err;
}

enum err log_dir_lock(struct io *io, const char *dir, struct file **out)
{
    char *path = path_join(io_heap(io), dir, LOCK_FILE);
    enum err err = path_lock(io, path, out);

    heap_free(io_heap(io), path);
    return err;
}

/* ---- checks of permissions ---- */

/* The dot makes it fail for a file, and for a directory that can't be entered. */
static enum err check_dir_writable(struct io *io, const char *dir)
{
    char *inside = path_join(io_heap(io), dir, ".");
    enum err err = path_check_writable(io, inside);

    heap_free(io_heap(io), inside);
    return err;
}

enum err log_dir_check_make(struct io *io, const char *dir, struct arena *a, const char **obstacle)
{
    char *path = arena_str(a, SLICE(dir)), *slash;
    enum err err;

    *obstacle = path;
    while ((err = check_dir_writable(io, path)) == E_NOENT) {
        if (path_check_writable(io, path) != E_NOENT)
            return E_EXISTS;
        slash = strrchr(path, '/');
        if (!slash || slash == path) {
            *obstacle = slash ? "/" : ".";
            return check_dir_writable(io, *obstacle);
        }
        *slash = 0;
    }
    return err;
}

struct write_check {
    struct io *io;
    struct arena *arena;
    const char *dir; /* the one that is being listed */
    const char *obstacle;
    enum err err;
};

/* Records the first obstacle. What is gone doesn't count, because a running node deletes files. */
static void note_obstacle(struct write_check *c, const char *path, enum err err)
{
    if (c->err || !err || err == E_NOENT)
        return;
    c->err = err;
    c->obstacle = arena_str(c->arena, SLICE(path));
}

static void check_file_writable(struct write_check *c, const char *name)
{
    char *path = path_join(io_heap(c->io), c->dir, name);

    note_obstacle(c, path, path_check_writable(c->io, path));
    heap_free(io_heap(c->io), path);
}

/* Other files may be read-only: Kafka leaves its snapshots so. */
static void check_if_segment(void *arg, const char *name, bool is_dir)
{
    const char *ending = strrchr(name, '.');

    if (ending && strcmp(ending, ".log") == 0)
        check_file_writable(arg, name);
}

static void check_partition(void *arg, const char *name, enum log_dir_kind kind, struct slice topic,
                            int32_t index)
{
    struct write_check *c = arg;
    const char *dir = c->dir;
    char *path;

    if (kind != LOG_DIR_LIVE || c->err)
        return;
    c->dir = path = path_join(io_heap(c->io), dir, name);
    note_obstacle(c, path, check_dir_writable(c->io, path));
    note_obstacle(c, path, dir_list(c->io, path, check_if_segment, c));
    c->dir = dir;
    heap_free(io_heap(c->io), path);
}

enum err log_dir_check_writable(struct io *io, const char *dir, struct arena *a, const char **obstacle)
{
    struct write_check c = {
        .io = io, .arena = a, .dir = dir, .obstacle = dir, .err = check_dir_writable(io, dir)};

    if (!c.err) {
        check_file_writable(&c, LOCK_FILE);
        note_obstacle(&c, dir, log_dir_list(io, dir, check_partition, &c));
    }
    *obstacle = c.obstacle;
    return c.err;
}

/* ---- clean-shutdown marker and boot id ---- */

static void format_boot_id(struct io *io, char out[33])
{
    uint8_t id[16];

    io_boot_id(io, id);
    for (int i = 0; i < 16; i++)
        snprintf(out + (size_t)2 * i, 3, "%02x", id[i]);
}

static void find_signs_of_kafka(struct io *io, const char *dir, struct log_dir_last_run *out)
{
    struct bytes text;

    for (int i = 0; i < ROWS_TOPICS; i++)
        out->kafka_checkpoints |=
            (uint8_t)(checkpoint_is_written_by_kafka(io, dir, checkpoint_names[i]) << i);
    out->written_by_kafka |= out->kafka_checkpoints != 0;
    out->from_kafka = read_small_file(io, dir, KAFKA_FILE, &text) == E_OK || out->written_by_kafka;
    bytes_drop(&text);
}

enum err log_dir_take_from_kafka(struct io *io, const char *dir)
{
    char *path = path_join(io_heap(io), dir, CHECKPOINT_TOPICS);
    enum err err = path_remove(io, path);

    heap_free(io_heap(io), path);
    return err && err != E_NOENT ? err : whole_file_replace(io, dir, KAFKA_FILE, SLICE(""));
}

enum err log_dir_last_run_read(struct io *io, const char *dir, struct log_dir_last_run *out)
{
    struct bytes text;
    char boot[33];
    const char *epoch, *id;
    enum err err = read_small_file(io, dir, CLEAN_FILE, &text);

    *out = (struct log_dir_last_run){.clean = !err, .broker_epoch = -1};
    if (!err) {
        epoch = strstr((char *)text.p, "\"brokerEpoch\":");
        if (epoch)
            out->broker_epoch = strtoll(epoch + strlen("\"brokerEpoch\":"), NULL, 10);
        id = strstr((char *)text.p, "\"incarnationId\":\"");
        out->written_by_kafka = !id;
        out->is_complete = strstr((char *)text.p, "\"complete\":true");
        if (id) {
            id += strlen("\"incarnationId\":\"");
            (void)uuid_parse(slice_of(id, strcspn(id, "\"")), &out->incarnation); /* else it stays zero */
        }
    }
    bytes_drop(&text);
    if (err && err != E_NOENT)
        return err;
    find_signs_of_kafka(io, dir, out);
    err = read_small_file(io, dir, BOOT_FILE, &text);
    format_boot_id(io, boot);
    out->same_boot = !err && slice_eq(slice_of(text.p, strlen((char *)text.p)), SLICE(boot));
    bytes_drop(&text);
    return err == E_NOENT ? E_OK : err;
}

enum err log_dir_mark_running(struct io *io, const char *dir, const struct log_dir_last_run *past)
{
    char *path = path_join(io_heap(io), dir, CLEAN_FILE);
    char boot[33];
    enum err err = path_remove(io, path);

    heap_free(io_heap(io), path);
    format_boot_id(io, boot);
    if (err && err != E_NOENT)
        return err;
    if (!past->same_boot) {
        err = whole_file_replace(io, dir, BOOT_FILE, SLICE(boot)); /* also syncs the directory */
        if (err != E_FULL)
            return err; /* on a full disk the old boot id stays, which only makes the next recovery longer */
    }
    return dir_sync(io, dir); /* even if the marker was missing: its removal may not be durable yet */
}

enum err log_dir_mark_clean(struct io *io, const char *dir, int64_t broker_epoch, struct uuid incarnation,
                            bool is_complete)
{
    char text[128], id[UUID_TEXT_LEN + 1];

    uuid_text(incarnation, id);
    snprintf(text, sizeof text,
             "{\"version\":0,\"brokerEpoch\":%" PRId64 ",\"incarnationId\":\"%s\",\"complete\":%s}",
             broker_epoch, id, is_complete ? "true" : "false");
    return whole_file_replace(io, dir, CLEAN_FILE, SLICE(text));
}

/* ---- partitions ---- */

static bool parse_decimal(const char *p, const char *end, int32_t *out)
{
    int64_t n = 0;

    if (p == end || end - p > 10)
        return false;
    for (; p < end; p++) {
        if (*p < '0' || *p > '9')
            return false;
        n = n * 10 + (*p - '0');
    }
    *out = (int32_t)n;
    return n <= INT32_MAX;
}

static bool is_32_hex_digits(const char *p, size_t n)
{
    return n == 32 && strspn(p, "0123456789abcdef") >= 32;
}

bool log_dir_parse(const char *name, enum log_dir_kind *kind, struct slice *topic, int32_t *partition)
{
    static const struct {
        const char *end;
        enum log_dir_kind kind;
    } kinds[] = {{"-delete", LOG_DIR_DELETE}, {"-stray", LOG_DIR_STRAY}, {"-future", LOG_DIR_FUTURE}};
    const char *end = name + strlen(name);
    const char *dash;

    *kind = LOG_DIR_LIVE;
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        size_t n = strlen(kinds[i].end);

        /* <topic>-<n>.<32 hexadecimal digits><end> */
        if ((size_t)(end - name) <= n + 33 || strcmp(end - n, kinds[i].end) != 0 ||
            !is_32_hex_digits(end - n - 32, 32) || end[-(ptrdiff_t)n - 33] != '.')
            continue;
        *kind = kinds[i].kind;
        end -= n + 33;
        break;
    }
    dash = memrchr(name, '-', (size_t)(end - name));
    if (!dash || dash == name || dash - name > 249)
        return false;
    *topic = slice_of(name, (size_t)(dash - name));
    return parse_decimal(dash + 1, end, partition);
}

struct dir_listing {
    log_dir_cb visit;
    void *arg;
};

static void on_dir_entry(void *arg, const char *name, bool is_dir)
{
    const struct dir_listing *l = arg;
    enum log_dir_kind kind;
    struct slice topic;
    int32_t partition;

    if (is_dir && log_dir_parse(name, &kind, &topic, &partition))
        l->visit(l->arg, name, kind, topic, partition);
}

enum err log_dir_list(struct io *io, const char *dir, log_dir_cb visit, void *arg)
{
    struct dir_listing l = {.visit = visit, .arg = arg};

    return dir_list(io, dir, on_dir_entry, &l);
}

/* If the result is too long for a file name, the topic is shortened, as in Kafka. */
enum { NAME_BYTES_MAX = 255 };
char *log_dir_unique_name(struct io *io, const char *name, const char *ending)
{
    const char *partition = strrchr(name, '-');
    size_t topic = (size_t)(partition - name);
    size_t topic_max =
        NAME_BYTES_MAX - strlen(partition) - strlen(".") - 2 * sizeof(struct uuid) - strlen(ending);
    struct bytes to;
    uint8_t id[sizeof(struct uuid)];

    io_random(io, id, sizeof id);
    bytes_init(&to, io_heap(io));
    bytes_printf(&to, "%.*s%s.", (int)min(topic, topic_max), name, partition);
    for (size_t i = 0; i < sizeof id; i++)
        bytes_printf(&to, "%02x", id[i]);
    bytes_printf(&to, "%s", ending);
    return (char *)to.p;
}

static enum err rename_with_ending(struct io *io, const char *dir, const char *name, const char *partition,
                                   const char *ending,
                                   enum err (*move)(struct io *, const char *, const char *))
{
    char *marked = log_dir_unique_name(io, partition, ending);
    char *from = path_join(io_heap(io), dir, name), *to = path_join(io_heap(io), dir, marked);
    enum err err = move(io, from, to);

    heap_free(io_heap(io), marked);
    heap_free(io_heap(io), from);
    heap_free(io_heap(io), to);
    return err;
}

enum err log_dir_mark_deleted_unsynced(struct io *io, const char *dir, const char *name,
                                       const char *partition)
{
    return rename_with_ending(io, dir, name, partition, "-delete", log_removals_rename_directory);
}

enum err log_dir_mark_stray(struct io *io, const char *dir, const char *name)
{
    enum err err = rename_with_ending(io, dir, name, name, "-stray", path_move);

    return err ? err : dir_sync(io, dir);
}

enum err log_dir_topic_id(struct io *io, const char *dir, const char *name, struct uuid *out)
{
    char *path = path_join(io_heap(io), dir, name);
    struct properties p;
    struct arena arena;

    arena_init(&arena, io_heap(io), SIZE_MAX);
    enum err err = properties_read(io, path, "partition.metadata", "0", &arena, &p);
    const char *id = err ? NULL : properties_get(&p, "topic_id");
    if (!err && (!id || !uuid_parse(SLICE(id), out)))
        err = E_MALFORMED;
    arena_drop(&arena);
    heap_free(io_heap(io), path);
    return err;
}
