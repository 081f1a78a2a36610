/* One of a node's log directories, with the small files at its top. Each directory can fail without the
 * others.
 *
 * <dir>/.lock                 held while a process uses the directory
 *       meta.properties       version, cluster.id, node.id, directory.id
 *       .kafka_cleanshutdown  {"version":0,"brokerEpoch":N,"incarnationId":"…"}: only after a clean stop. Kafka
 *                             ignores incarnationId, and leaves it out
 *       weir-reserve          space for metadata on a full disk (reserve.h)
 *       weir-boot-id          the kernel's boot id when the last process started
 *       weir-topic-checkpoint which topics the rows of Kafka's checkpoints belong to (checkpoint.h)
 *       <topic>-<n>/          a partition
 *       …-delete/             a partition that is being deleted
 *       …-stray/              a partition that the metadata doesn't place on this node
 *       …-future/             a partition that Kafka was moving here from another log directory
 *
 * The files weir-* are ours. Kafka ignores them.
 *
 * Loop: a `struct log_dir` belongs to one DISK loop. Loops that share a directory have one each. The loop
 *       that meets a failure tells the others (log_env.failed), and they call log_dir_fail(). The functions
 *       that take a path keep no state. */
#pragma once
/* For a directory that is read-only. The unit of the package may write to /var/lib/weir alone. */
#define SERVICE_WRITES_ADVICE                                                                                \
    "systemd lets a service write there if `systemctl edit weir` says: [Service], ReadWritePaths=DIRECTORY"
#include "base/io.h"
#include "proto/uuid.h"

struct log_dir {
    char *path;
    bool offline;            /* sticky: everything in it answers E_KAFKA_STORAGE_ERROR */
    enum err why;            /* … because of this */
    bool deletions_unsynced; /* log_delete_unsynced() has renamed a log, which isn't durable yet */
    bool full;               /* the disk is full: appends get E_FULL until there is space */
    int64_t full_retry_ms;   /* wall clock: until then nothing is tried */
    int64_t room;            /* bytes that may be appended … */
    int64_t room_until_ms;   /* … until then without looking at the disk again */
};

/* meta.properties. E_NOENT: the directory isn't formatted; E_MALFORMED: a line is missing or wrong. */
struct log_meta {
    char cluster_id[64];
    int32_t node_id;
    struct uuid directory_id;
};
enum err log_meta_read(struct io *io, const char *dir, struct log_meta *out);
enum err log_meta_write(struct io *io, const char *dir, const struct log_meta *meta);

/* Creates the directory and those above it, unless they exist. */
enum err log_dir_make(struct io *io, const char *dir);

enum err log_dir_lock(struct io *io, const char *dir, struct file **out); /* E_BUSY: another process has it */

/* How the last process left this directory. Read once at the start, before anything is written. */
struct log_dir_past {
    bool clean;     /* nothing needs a scan */
    bool same_boot; /* the page cache outlived the process */
    /* Of the process that stopped cleanly. It may have registered without hearing of its epoch. */
    int64_t broker_epoch;    /* the last that it knew; -1: none */
    struct uuid incarnation; /* zero: not written */
};
enum err log_dir_past_read(struct io *io, const char *dir, struct log_dir_past *out);
/* Removes the clean marker, writes the boot id if `past` shows another one: durable. */
enum err log_dir_running(struct io *io, const char *dir, const struct log_dir_past *past);
/* after all logs are closed */
enum err log_dir_clean(struct io *io, const char *dir, int64_t broker_epoch, struct uuid incarnation);

enum log_dir_kind { LOG_DIR_LIVE, LOG_DIR_DELETE, LOG_DIR_STRAY, LOG_DIR_FUTURE };
/* topic lies in `name` and lives as long. */
typedef void (*log_dir_cb)(void *arg, const char *name, enum log_dir_kind kind, struct slice topic,
                           int32_t partition);
/* Every partition directory, in name order, none opened. */
enum err log_dir_list(struct io *io, const char *dir, log_dir_cb each, void *arg);
/* false: not a partition's name. */
bool log_dir_parse(const char *name, enum log_dir_kind *kind, struct slice *topic, int32_t *partition);
/* "t-0" -> "t-0.<hex>-delete", -stray or -future. Names have 255 bytes at most, so a long one is cut. The caller
 * frees it. */
char *log_dir_name(struct io *io, const char *name, const char *ending);
enum err log_dir_stray(struct io *io, const char *dir, const char *name); /* renames to <name>.<uuid>-stray */
enum err log_dir_topic_id(struct io *io, const char *dir, const char *name,
                          struct uuid *out); /* partition.metadata */
