/* Shared by the commands of weir-console: librdkafka configured with Kafka's setting names, and error
 * messages.
 * Loop:   one thread; librdkafka has its own.
 * Memory: from c->arena, until the process ends.
 * Ends:   a command returns its exit code. */
#pragma once
#include "net/client/connect_error.h"
#include "tools/cli/exit_codes.h"
#include "tools/cli/flags.h"
#include "tools/cli/lists.h"
#include "tools/cli/rows.h"
#include "tools/schemas/record_decoder.h"
#include <librdkafka/rdkafka.h>

struct console_setting {
    const char *name, *value;
    struct console_setting *older;
};

struct console {
    struct heap *heap;
    struct arena arena;
    struct flags flags;
    struct bytes out; /* buffers stdout until console_flush() */
    struct rows rows; /* prints to `out` */
    rd_kafka_conf_t *conf;
    rd_kafka_t *rk;
    struct properties settings;        /* the user's settings, as they were given */
    struct console_registry *registry; /* NULL until it is first needed */
    /* weir's own client, which asks for the ids of topics; NULL until it is first needed. */
    struct tool *id_client;
    struct record_decoder *decoder; /* NULL if records are printed without decoding */
    bool connected;                 /* a broker has responded */
    /* The time at which the command fails unless it has connected; 0 if not known yet. */
    int64_t give_up_us;
    VECTOR(struct connect_error) connect_errors;
    bool idempotence;                 /* enable.idempotence was given */
    const char *group;                /* group.id; NULL if it wasn't given */
    bool transactional;               /* transactional.id was given */
    int64_t api_timeout_ms;           /* default.api.timeout.ms; 0 if it wasn't given */
    struct console_setting *security; /* settings of TLS and SASL with Kafka's names, the latest first */
    void *user;                       /* the command's state, for librdkafka's callbacks */
    /* A missing topic won't be created automatically, so the command doesn't wait for it. */
    bool topic_must_exist;
    bool pipe_closed; /* nobody reads stdout any more */
    bool failed;      /* an error was printed */
    int exit;         /* the exit code for that error */
};

extern const struct flag flags_produce[], flags_consume[], flags_perf_produce[], flags_perf_consume[],
    flags_sql[];

int console_produce(struct console *c);
int console_consume(struct console *c);
int console_perf_produce(struct console *c);
int console_perf_consume(struct console *c);
int console_sql(struct console *c);

void console_fail(struct console *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void console_usage(struct console *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* For an authorization error, returns a message that says which ACL is missing and what to do. Returns NULL
 * for any other error. */
const char *console_acl_advice(rd_kafka_resp_err_t err);
/* Returns the text to print for an error of librdkafka. */
const char *console_error_text(struct console *c, rd_kafka_resp_err_t err);
/* Prints a line to stderr. Control characters are escaped, because the text may come from a broker. Any
 * thread may call this function. */
void console_warn(const char *from, const char *text);
/* For a server: from now on, each line of console_warn() begins with the time, as in a node's log. */
void console_warn_with_time(void);
/* Writes c->out. If the reader has closed the pipe, the command ends as after Ctrl-C, so that a consumer
 * leaves its group. */
void console_flush(struct console *c);
void console_check_reader(struct console *c); /* notices a closed pipe even if there is nothing to write */
bool console_is_interrupted(void);            /* true after Ctrl-C, SIGTERM or a closed pipe */
int64_t console_now_us(void);                 /* monotonic time */
int64_t console_wall_ms(void);
/* For an interactive prompt: forgets an earlier Ctrl-C, and from now on Ctrl-C never ends the process.
 * Returns false after SIGTERM or a closed pipe. */
bool console_resume(void);
int console_terminal_width(int fd); /* Returns 0 if `fd` isn't a terminal. */

/* Stores a TLS or SASL setting that needs translation for librdkafka. Returns false for any other setting. */
bool console_security_save_setting(struct console *c, const char *name, const char *value);
/* Translates the settings that console_security_save_setting() has stored into those of librdkafka. Returns
 * false after console_fail(). */
bool console_security_apply(struct console *c);
/* Reads a file. Returns false after console_fail(). */
bool console_read_file(struct console *c, const char *path, struct slice *out);

/* The console_conf_…() functions fill c->conf. Settings have Kafka's names, and a later value overrides an
 * earlier one. console_conf_end() reads the config file and the properties that the flags name. Each function
 * returns false after console_fail(). */
bool console_conf_begin(struct console *c);
/* Sets one setting of librdkafka in c->conf. `name` is the setting's name in Kafka's Java clients. Returns
 * false after console_fail(). */
bool console_conf_set(struct console *c, const char *name, const char *value);
/* Sets the setting `name` to the value of `flag`, if that flag was given. */
bool console_conf_set_from_flag(struct console *c, const char *name, const char *flag);
bool console_conf_end(struct console *c, const char *file_flag, const char *older_file_flag,
                      const char *list_flag, const char *older_list_flag);
/* Turns on idempotence, as Java's producer does, unless a flag or setting rules it out. Call it after
 * console_conf_end(). */
bool console_conf_prefer_idempotence(struct console *c);
bool console_create_client(struct console *c, rd_kafka_type_t type);
/* Returns true if no broker has ever responded, and either all brokers have failed or the deadline has
 * passed. Call rd_kafka_poll() first. */
bool console_cannot_connect(const struct console *c, int64_t deadline_us);
/* Returns a message for the user: why no broker could be reached, and what to do about it. */
const char *console_connect_failure(struct console *c);
/* Frees c->rk. If that takes long, the process ends with `exit_code` instead. */
void console_destroy_client(struct console *c, int exit_code);
/* Reads the properties that say how lines are read or printed: first from the file that `file_flag` names,
 * and then from the values of the two list flags. */
bool console_read_properties(struct console *c, const char *file_flag, const char *list_flag,
                             const char *older_list_flag, struct properties *out);

/* Fetches the metadata of a topic, or of all topics if `topic` is NULL. Waits if the topic is just being
 * created. Returns NULL after console_fail(). Free the result with rd_kafka_metadata_destroy(). */
const struct rd_kafka_metadata *console_fetch_metadata(struct console *c, const char *topic);

/* Returns the client of the schema registry. Call it after console_conf_end(). */
struct registry_client *console_registry(struct console *c);
/* Creates c->decoder, which turns records with a schema into JSON. */
void console_start_decoding(struct console *c);
/* Frees the registry's client and c->decoder. If the lookup of a host name hangs, the process ends with
 * `exit_code` instead. */
void console_close_registry(struct console *c, int exit_code);
/* Frees c->id_client. If the lookup of a host name hangs, the process ends with `exit_code` instead. */
void console_close_id_client(struct console *c, int exit_code);

/* A feed consumes topics as a member of c->group. Without a group, or if a partition is named, the feed reads
 * the partitions directly. */
struct feed {
    rd_kafka_queue_t *queue;
    bool member;
    struct regex *include; /* the pattern of --include; NULL if a single topic is read */
    int64_t subscribed_us;
    rd_kafka_topic_t **topics;
    int n_topics;
    struct feed_part {
        rd_kafka_topic_t *topic;
        int32_t partition;
        bool started;
    } * parts;
    int n_parts;
};
/* Starts consuming `topic`, or the topics that match the pattern `include`. `partition` -1 means all
 * partitions. `offset` is where to begin, as in librdkafka, and is ignored in a consumer group. */
bool feed_open(struct console *c, struct feed *f, const char *topic, const char *include, int32_t partition,
               int64_t offset);
/* Chooses the partitions to consume, as feed_open() does. But without a consumer group, no partition is read
 * until feed_start() is called for it. */
bool feed_select(struct console *c, struct feed *f, const char *topic, const char *include,
                 int32_t partition);
bool feed_start(struct console *c, struct feed *f, struct feed_part *part, int64_t offset);
void feed_stop(struct feed_part *part);
/* Returns, for each of f->parts, the offset of the first record whose timestamp is `time_ms` or later, or -1
 * if there is none. `time_ms` may also be RD_KAFKA_OFFSET_BEGINNING or RD_KAFKA_OFFSET_END. Returns NULL
 * after console_fail(). */
int64_t *feed_find_offsets(struct console *c, const struct feed *f, int64_t time_ms);
/* Reads up to `capacity` messages into `v`, and returns their number. From time to time, a member of a group
 * also looks for new topics that match --include. */
ssize_t feed_read(struct console *c, struct feed *f, int wait_ms, rd_kafka_message_t **v, size_t capacity);
/* Returns false if the message is no record: it marks the end of a partition, or is an error, which this
 * function reports by console_fail(). */
bool feed_is_record(struct console *c, const rd_kafka_message_t *m);
/* Stops consuming. A member of a group commits its offsets, and leaves the group. */
void feed_close(struct console *c, struct feed *f);
