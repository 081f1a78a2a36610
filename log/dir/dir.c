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
enum {
    SMALL_MAX = 65536,     /* the bytes of the largest file that read_small_file() reads */
    NAME_BYTES_MAX = 255,  /* of a file's name */
    TOPIC_BYTES_MAX = 249, /* Kafka's limit for a topic's name */
    ID_DIGITS = 32 /* the hexadecimal digits of a boot id, or of the random id in a directory's name */
};

/* Reads the file dir/name into `out`, as a string with a NUL. Call bytes_drop(out) whatever the result. */
static enum err read_small_file(struct io *io, const char *dir, const char *name, struct bytes *out)
{
    char *path = path_join(io_heap(io), dir, name);

    bytes_init(out, io_heap(io));

    const enum err err = whole_file_read(io, path, SMALL_MAX, out);
    if (!err)
        *bytes_more(out, 1) = 0;
    heap_free(io_heap(io), path);
    return err;
}

/* Reads the properties file dir/name. Returns E_MALFORMED if the file can't be parsed, or its version isn't
 * `version`. */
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
    const char *cluster = properties_get(p, "cluster.id");
    const char *node = properties_get(p, "node.id");
    const char *directory = properties_get(p, "directory.id");
    int64_t n;

    if (!cluster || !*cluster || strlen(cluster) >= sizeof out->cluster_id)
        return false;
    if (!node || !slice_int(SLICE(node), 0, INT32_MAX, &n))
        return false;
    if (!directory || !uuid_parse(SLICE(directory), &out->directory_id))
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

/* Checks that the file dir/name exists and is writable, without opening it. */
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

    uuid_text(meta->directory_id, id);
    bytes_init(&text, io_heap(io));
    bytes_printf(&text, "#\nversion=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n", meta->cluster_id,
                 meta->node_id, id);

    const enum err err = whole_file_replace(io, dir, META_FILE, bytes_slice(&text));
    bytes_drop(&text);
    return err;
}

enum err log_dir_make(struct io *io, const char *dir)
{
    char *prefix = heap_str(io_heap(io), SLICE(dir));
    enum err err = E_OK;

    /* Cut the path off after each of its components in turn: /a, /a/b, /a/b/c. */
    for (char *end = prefix; !err && *end;) {
        end++;
        end += strcspn(end, "/");

        const char saved = *end;
        *end = 0;
        err = dir_make(io, prefix);
        if (err == E_EXISTS)
            err = E_OK;
        *end = saved;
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

/* Checks that `dir` is a directory in which this process can create files. The check asks for dir/. so that
 * it fails for a file, and for a directory that can't be entered. */
static enum err check_dir_writable(struct io *io, const char *dir)
{
    char *inside = path_join(io_heap(io), dir, ".");
    enum err err = path_check_writable(io, inside);

    heap_free(io_heap(io), inside);
    return err;
}

enum err log_dir_check_make(struct io *io, const char *dir, struct arena *a, const char **obstacle)
{
    char *path = arena_str(a, SLICE(dir));
    enum err err;

    /* Go up to the nearest directory that exists, which is where log_dir_make() would have to write. */
    *obstacle = path;
    while ((err = check_dir_writable(io, path)) == E_NOENT) {
        if (path_check_writable(io, path) != E_NOENT) /* the path exists, but isn't a directory */
            return E_EXISTS;

        char *slash = strrchr(path, '/');
        if (!slash || slash == path) {
            *obstacle = slash ? "/" : ".";
            return check_dir_writable(io, *obstacle);
        }
        *slash = 0;
    }
    return err;
}

/* The state of log_dir_check_writable(). */
struct write_check {
    struct io *io;
    struct arena *arena;
    const char *dir;      /* the directory that is being listed */
    const char *obstacle; /* the path that `err` is about */
    enum err err;         /* the first error */
};

/* Records `path` as the obstacle if `err` is the first error. A path that is gone doesn't count, because a
 * running node deletes files. */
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

/* Checks a partition's file if it is a .log file. Other files may be read-only: Kafka leaves its snapshots
 * so. */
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
    const char *log_dir = c->dir;

    if (kind != LOG_DIR_LIVE || c->err)
        return;

    char *path = path_join(io_heap(c->io), log_dir, name);
    c->dir = path;
    note_obstacle(c, path, check_dir_writable(c->io, path));
    note_obstacle(c, path, dir_list(c->io, path, check_if_segment, c));
    c->dir = log_dir;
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

static void format_boot_id(struct io *io, char out[ID_DIGITS + 1])
{
    uint8_t id[16];

    io_boot_id(io, id);
    for (int i = 0; i < 16; i++)
        snprintf(out + (size_t)2 * i, 3, "%02x", id[i]);
}

/* Sets the fields of `out` that say whether Kafka has run on the directory: recently, by its checkpoint
 * files, or at any time, by the file weir-from-kafka. */
static void find_signs_of_kafka(struct io *io, const char *dir, struct log_dir_last_run *out)
{
    struct bytes text;

    for (int i = 0; i < ROWS_TOPICS; i++) /* the files before ROWS_TOPICS are Kafka's */
        if (checkpoint_is_written_by_kafka(io, dir, checkpoint_names[i]))
            out->kafka_checkpoints |= (uint8_t)(1 << i);
    out->written_by_kafka |= out->kafka_checkpoints != 0;
    out->from_kafka = read_small_file(io, dir, KAFKA_FILE, &text) == E_OK || out->written_by_kafka;
    bytes_drop(&text);
}

enum err log_dir_take_from_kafka(struct io *io, const char *dir)
{
    char *path = path_join(io_heap(io), dir, CHECKPOINT_TOPICS);
    enum err err = path_remove(io, path);

    heap_free(io_heap(io), path);
    if (err && err != E_NOENT)
        return err;
    return whole_file_replace(io, dir, KAFKA_FILE, SLICE(""));
}

/* Returns what follows `prefix` in `text`, or NULL if `text` doesn't contain it. */
static const char *find_after(const char *text, const char *prefix)
{
    const char *found = strstr(text, prefix);

    return found ? found + strlen(prefix) : NULL;
}

/* Takes the fields from the JSON of a clean-shutdown marker (dir.h). A missing or invalid field keeps its
 * value in `out`. */
static void parse_clean_marker(const char *text, struct log_dir_last_run *out)
{
    const char *epoch = find_after(text, "\"brokerEpoch\":");
    const char *id = find_after(text, "\"incarnationId\":\"");

    if (epoch)
        out->broker_epoch = strtoll(epoch, NULL, 10);
    if (id)
        (void)uuid_parse(slice_of(id, strcspn(id, "\"")), &out->incarnation);
    out->written_by_kafka = !id; /* Kafka writes no incarnationId */
    out->is_complete = strstr(text, "\"complete\":true") != NULL;
}

enum err log_dir_last_run_read(struct io *io, const char *dir, struct log_dir_last_run *out)
{
    struct bytes text;
    char boot[ID_DIGITS + 1];
    enum err err = read_small_file(io, dir, CLEAN_FILE, &text);

    *out = (struct log_dir_last_run){.clean = !err, .broker_epoch = -1};
    if (!err)
        parse_clean_marker((char *)text.p, out);
    bytes_drop(&text);
    if (err && err != E_NOENT)
        return err;
    find_signs_of_kafka(io, dir, out);
    err = read_small_file(io, dir, BOOT_FILE, &text);
    format_boot_id(io, boot);
    out->same_boot = !err && strcmp((char *)text.p, boot) == 0;
    bytes_drop(&text);
    return err == E_NOENT ? E_OK : err;
}

enum err log_dir_mark_running(struct io *io, const char *dir, const struct log_dir_last_run *past)
{
    char *path = path_join(io_heap(io), dir, CLEAN_FILE);
    char boot[ID_DIGITS + 1];
    enum err err = path_remove(io, path);

    heap_free(io_heap(io), path);
    format_boot_id(io, boot);
    if (err && err != E_NOENT)
        return err;
    if (!past->same_boot) {
        err = whole_file_replace(io, dir, BOOT_FILE, SLICE(boot)); /* also syncs the directory */
        /* On a full disk the old boot id stays, which only makes the next recovery longer. */
        if (err != E_FULL)
            return err;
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

/* Parses the bytes from `p` up to `end` as a partition's number. */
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

/* Returns the length of `name` without the suffix .<32 hexadecimal digits><ending>, or 0 if it has no such
 * suffix. */
static size_t length_before_suffix(const char *name, const char *ending)
{
    const size_t suffix_len = strlen(".") + ID_DIGITS + strlen(ending);

    if (strlen(name) <= suffix_len)
        return 0;

    const size_t len = strlen(name) - suffix_len;
    const char *digits = name + len + 1;
    const bool has_suffix = name[len] == '.' && strspn(digits, "0123456789abcdef") >= ID_DIGITS &&
                            strcmp(digits + ID_DIGITS, ending) == 0;
    return has_suffix ? len : 0;
}

bool log_dir_parse(const char *name, enum log_dir_kind *kind, struct slice *topic, int32_t *partition)
{
    static const struct {
        const char *ending;
        enum log_dir_kind kind;
    } kinds[] = {{"-delete", LOG_DIR_DELETE}, {"-stray", LOG_DIR_STRAY}, {"-future", LOG_DIR_FUTURE}};
    size_t len = strlen(name); /* of <topic>-<n> */

    *kind = LOG_DIR_LIVE;
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        const size_t len_before = length_before_suffix(name, kinds[i].ending);

        if (len_before > 0) {
            *kind = kinds[i].kind;
            len = len_before;
            break;
        }
    }

    const char *dash = memrchr(name, '-', len); /* the topic may have dashes too */
    if (!dash || dash == name || dash - name > TOPIC_BYTES_MAX)
        return false;
    *topic = slice_of(name, (size_t)(dash - name));
    return parse_decimal(dash + 1, name + len, partition);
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

char *log_dir_unique_name(struct io *io, const char *name, const char *ending)
{
    /* With a second suffix, log_dir_parse() wouldn't know the name, and no start would remove the directory. */
    const size_t len = length_before_suffix(name, "-future") ?: strlen(name);
    const char *partition = memrchr(name, '-', len);
    const size_t topic_len = (size_t)(partition - name);
    const size_t partition_len = len - topic_len;
    /* If the result would be too long for a file name, the topic is shortened, as in Kafka. */
    const size_t topic_max = NAME_BYTES_MAX - partition_len - strlen(".") - ID_DIGITS - strlen(ending);
    struct bytes to;
    uint8_t id[sizeof(struct uuid)];

    io_random(io, id, sizeof id);
    bytes_init(&to, io_heap(io));
    bytes_printf(&to, "%.*s%.*s.", (int)min(topic_len, topic_max), name, (int)partition_len, partition);
    for (size_t i = 0; i < sizeof id; i++)
        bytes_printf(&to, "%02x", id[i]);
    bytes_printf(&to, "%s", ending);
    return (char *)to.p;
}

/* Renames dir/name to <partition>.<random id><ending>, with the function `move`. */
static enum err rename_with_ending(struct io *io, const char *dir, const char *name, const char *partition,
                                   const char *ending,
                                   enum err (*move)(struct io *, const char *, const char *))
{
    char *new_name = log_dir_unique_name(io, partition, ending);
    char *from = path_join(io_heap(io), dir, name);
    char *to = path_join(io_heap(io), dir, new_name);
    enum err err = move(io, from, to);

    heap_free(io_heap(io), new_name);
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
    enum err err = properties_read(io, path, PARTITION_METADATA_FILE, "0", &arena, &p);
    if (!err) {
        const char *id = properties_get(&p, "topic_id");

        if (!id || !uuid_parse(SLICE(id), out))
            err = E_MALFORMED;
    }
    arena_drop(&arena);
    heap_free(io_heap(io), path);
    return err;
}
