/* One of a node's log directories (log.dirs), and the small files at its top. Each log directory can fail
 * without the others. The files named weir-* are weir's own, and Kafka ignores them.
 *
 *   <dir>/.lock                 locked while a process uses the directory
 *         meta.properties       version, cluster.id, node.id, directory.id
 *         .kafka_cleanshutdown  exists only after a clean stop:
 *                               {"version":0,"brokerEpoch":N,"incarnationId":"…","complete":true}
 *                               Kafka ignores the last two fields, and leaves them out
 *         weir-reserve          keeps space for metadata on a full disk (reserve.h)
 *         weir-cache.*          exists only for a moment: a block downloaded from tiered storage
 *         weir-boot-id          the kernel's boot id when the last process started
 *         weir-set-aside.*      saved copies of records that a replica has truncated (set_aside.h)
 *         weir-topic-checkpoint the topic ids for the rows of Kafka's checkpoints (checkpoint.h)
 *         weir-manifest-checkpoint   how far each log reaches (manifest_file.h)
 *         weir-epoch-journal.*  only beside the metadata log: the leader epochs that the replicas
 *                               have followed (epoch_journal.h)
 *         weir-from-kafka       empty; Kafka has used the directory at some time. So indexes may be
 *                               coarse (segment.h), and partition.metadata is synced at once (log.c)
 *         <topic>-<n>/          a partition
 *         …-delete/             a partition that is being deleted, or is kept for an undeletion (kept.h)
 *         …-stray/              a partition that the metadata doesn't place on this node (stray.h)
 *         …-future/             a partition that Kafka was moving here from another log directory
 *
 * Loop: a `struct log_dir` belongs to one loop, so each loop that uses the directory has its own. The loop
 *       that detects a failure notifies the other loops (log_env_config.failed), and they call
 *       log_dir_fail(). The functions that take a path keep no state. */
#pragma once
/* Advice in the error message for a read-only directory. The packaged systemd unit may only write to
 * /var/lib/weir. */
#define SERVICE_WRITES_ADVICE                                                                                \
    "systemd lets a service write there if `systemctl edit weir` says: [Service], ReadWritePaths=DIRECTORY"
#include "base/io.h"
#include "proto/uuid.h"

struct log_dir {
    char *path;
    bool offline;             /* the directory has failed for good: its logs return E_KAFKA_STORAGE_ERROR */
    enum err why;             /* the error that took it offline */
    const char *failed_while; /* the operation whose error took the directory offline */
    bool deletions_unsynced;  /* log_delete_unsynced() has renamed a log, and the rename isn't synced yet */
    bool full;                /* the disk is full: appends get E_FULL until there is space */
    /* After the disk was found full, no append is attempted before this wall-clock time. */
    int64_t full_retry_ms;
    int64_t budget; /* bytes that may be appended without checking the free space again */
    /* The time after which `budget` is invalid, and the free space is checked again. */
    int64_t budget_until_ms;
    unsigned budget_releases; /* the value of log_env_config.reserve_releases when `budget` was set */
    struct list removals;     /* files that wait to be deleted, by due time (removals.h) */
};

/* The content of a log directory's meta.properties. log_meta_read() returns E_NOENT if the directory isn't
 * formatted, and E_MALFORMED if a line is missing or wrong. */
struct log_meta {
    char cluster_id[64];
    int32_t node_id;
    struct uuid directory_id;
};
enum err log_meta_read(struct io *io, const char *dir, struct log_meta *out);
/* True if the directory has no meta.properties. This check opens no file. */
bool log_meta_is_missing(struct io *io, const char *dir);
enum err log_meta_write(struct io *io, const char *dir, const struct log_meta *meta);

/* Creates the directory and those above it, unless they exist. */
enum err log_dir_make(struct io *io, const char *dir);

/* Locks the directory's .lock file. Returns E_BUSY if another process holds the lock. */
enum err log_dir_lock(struct io *io, const char *dir, struct file **out);

/* log_dir_check_make() and log_dir_check_writable() change nothing on the disk. After an error, *obstacle is
 * the path that this process can't write to, allocated from the arena. */
/* Checks that log_dir_make() would succeed, and that the directory would be writable. Returns E_EXISTS if
 * *obstacle exists but isn't a directory. */
enum err log_dir_check_make(struct io *io, const char *dir, struct arena *a, const char **obstacle);
/* True if "Orders-0" and "orders-0" are the same name in this formatted directory, as on most disks of macOS
 * and Windows. */
bool log_dir_ignores_case(struct io *io, const char *dir);
/* Checks that this process can write to the directory, its lock file, its partitions and their segments. */
enum err log_dir_check_writable(struct io *io, const char *dir, struct arena *a, const char **obstacle);

/* How the previous broker process left this log directory. It is read once at the start, before anything is
 * written. */
struct log_dir_last_run {
    bool clean;     /* the process shut down cleanly, so no recovery is needed */
    bool same_boot; /* the machine hasn't restarted since, so the page cache has survived */
    /* `broker_epoch`, `incarnation` and `is_complete` are set only after a clean shutdown. The previous
     * broker process may have registered with the controller without learning its broker epoch, so its
     * incarnation id is saved too. */
    int64_t broker_epoch;    /* the process's last known broker epoch; -1 if it knew none */
    struct uuid incarnation; /* the process's incarnation id; zero if the marker file has none */
    bool is_complete;        /* the process knew that its logs lacked no records */
    /* Bit i is set if Kafka, and not weir, has last written the file checkpoint_names[i]. */
    uint8_t kafka_checkpoints;
    bool written_by_kafka; /* Kafka has run here since weir's last checkpoint */
    bool from_kafka;       /* Kafka has run here at some time */
};
enum err log_dir_last_run_read(struct io *io, const char *dir, struct log_dir_last_run *out);
/* Durably removes the clean-shutdown marker, and writes the boot id if it has changed. */
enum err log_dir_mark_running(struct io *io, const char *dir, const struct log_dir_last_run *past);
/* Marks a log directory as one that Kafka has used, by creating the file weir-from-kafka. It also removes
 * weir-topic-checkpoint, whose topic ids don't apply to the checkpoints that Kafka has written. Call it
 * before weir replaces Kafka's checkpoint files. */
enum err log_dir_take_from_kafka(struct io *io, const char *dir);
/* Writes the clean-shutdown marker. Call it after all logs are closed. */
enum err log_dir_mark_clean(struct io *io, const char *dir, int64_t broker_epoch, struct uuid incarnation,
                            bool is_complete);

enum log_dir_kind { LOG_DIR_LIVE, LOG_DIR_DELETE, LOG_DIR_STRAY, LOG_DIR_FUTURE };
/* The callback of log_dir_list(), for one partition directory. `topic` points into `name`. */
typedef void (*log_dir_cb)(void *arg, const char *name, enum log_dir_kind kind, struct slice topic,
                           int32_t partition);
/* Calls `visit` for every partition directory, in name order, without opening it. */
enum err log_dir_list(struct io *io, const char *dir, log_dir_cb visit, void *arg);
/* Splits the name of a partition directory, such as "orders-3", into its kind, topic and partition. Returns
 * false if `name` is no such name. */
bool log_dir_parse(const char *name, enum log_dir_kind *kind, struct slice *topic, int32_t *partition);
/* Turns "t-0" into "t-0.<hex>-delete", -stray or -future. The topic is shortened if the name would exceed 255
 * bytes. The caller frees the result. */
char *log_dir_unique_name(struct io *io, const char *name, const char *ending);
/* Renames the partition directory dir/name to <name>.<uuid>-stray. */
enum err log_dir_mark_stray(struct io *io, const char *dir, const char *name);
/* Renames the partition directory dir/name to <partition>.<uuid>-delete, without a sync. `partition` is a
 * name such as "t-0". `name` is either the same, or that of the partition's …-future directory. */
enum err log_dir_mark_deleted_unsynced(struct io *io, const char *dir, const char *name,
                                       const char *partition);
#define PARTITION_METADATA_FILE   "partition.metadata"
#define PARTITION_METADATA_FORMAT "version: 0\ntopic_id: %s"
/* Reads the topic id from dir/name/partition.metadata. */
enum err log_dir_topic_id(struct io *io, const char *dir, const char *name, struct uuid *out);
