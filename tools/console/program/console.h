/* Shared by the commands of weir-console: librdkafka configured with Kafka's setting names, and error messages.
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
    struct bytes out; /* stdout, until console_flush() */
    struct rows rows; /* prints to `out` */
    rd_kafka_conf_t *conf;
    rd_kafka_t *rk;
    struct properties settings;        /* the user's, as they were given */
    struct console_registry *registry; /* NULL: it wasn't needed yet */
    struct tool *id_client;            /* asks for the ids of topics; NULL: it wasn't needed yet */
    struct record_decoder *decoder;    /* NULL: records stay bytes */
    bool connected;                    /* a broker has responded */
    int64_t give_up_us;                /* when the command fails unless it has connected; 0: not known yet */
    VECTOR(struct connect_error) connect_errors;
    bool idempotence;                 /* enable.idempotence was given */
    const char *group;                /* group.id; NULL: it wasn't given */
    bool transactional;               /* transactional.id was given */
    int64_t api_timeout_ms;           /* default.api.timeout.ms; 0: it wasn't given */
    struct console_setting *security; /* settings of TLS and SASL with Kafka's names, the latest first */
    void *user;                       /* the command's state, for librdkafka's callbacks */
    bool topic_must_exist;            /* a missing topic isn't created, so nothing waits for it */
    bool pipe_closed;                 /* nobody reads stdout any more */
    bool failed;                      /* an error was printed */
    int exit;                         /* the exit code for that error */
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
/* Says which ACL is missing, and what to do. NULL for any other error. */
const char *console_acl_advice(rd_kafka_resp_err_t err);
/* Returns the text to print for an error of librdkafka. */
const char *console_error_text(struct console *c, rd_kafka_resp_err_t err);
/* Prints a line to stderr. Control characters are escaped, because the text may come from a broker. Any thread. */
void console_warn(const char *from, const char *text);
/* Writes c->out. If the reader has closed the pipe, the command ends as after Ctrl-C, so that a consumer leaves its group. */
void console_flush(struct console *c);
void console_check_reader(struct console *c); /* notices a closed pipe even if there is nothing to write */
bool console_is_interrupted(void);            /* true after Ctrl-C, SIGTERM or a closed pipe */
int64_t console_now_us(void);                 /* monotonic */
int64_t console_wall_ms(void);
/* For a prompt: forgets an earlier Ctrl-C, which from now on never ends the process. false after SIGTERM or a closed pipe. */
bool console_resume(void);
int console_terminal_width(int fd); /* 0: it is no terminal */

/* Stores a TLS or SASL setting that needs translation for librdkafka. Returns false for any other setting. */
bool console_security_save_setting(struct console *c, const char *name, const char *value);
/* Translates the remembered settings into those of librdkafka. false after console_fail(). */
bool console_security_apply(struct console *c);
/* Reads a file. false after console_fail(). */
bool console_read_file(struct console *c, const char *path, struct slice *out);

/* These functions fill c->conf. Settings have Kafka's names, and a later value overrides an earlier one. console_conf_end() reads
 * the config file and the properties. false after console_fail(). */
bool console_conf_begin(struct console *c);
bool console_conf_set(struct console *c, const char *name, const char *value); /* name: Kafka's */
/* Sets it to the flag's value, if the flag was given. */
bool console_conf_set_from_flag(struct console *c, const char *name, const char *flag);
bool console_conf_end(struct console *c, const char *file_flag, const char *older_file_flag,
                      const char *list_flag, const char *older_list_flag);
/* Turns on idempotence, as Java's producer does, unless a flag or setting excludes it. After console_conf_end(). */
bool console_conf_prefer_idempotence(struct console *c);
bool console_create_client(struct console *c, rd_kafka_type_t type);
/* True if no broker has ever responded, and all have failed or the deadline has passed. Call rd_kafka_poll() first. */
bool console_cannot_connect(const struct console *c, int64_t deadline_us);
/* Returns a message for the user: why no broker could be reached, and what to do about it. */
const char *console_connect_failure(struct console *c);
/* Frees c->rk. If that takes long, the process ends with `exit_code` instead. */
void console_destroy_client(struct console *c, int exit_code);
/* Reads the properties that say how lines are read or written: from a file flag, then from two list flags. */
bool console_read_properties(struct console *c, const char *file_flag, const char *list_flag,
                             const char *older_list_flag, struct properties *out);

/* Returns the partitions of a topic, and waits if it is just being created. topic NULL: all topics. NULL after console_fail().
 * Free the result with rd_kafka_metadata_destroy(). */
const struct rd_kafka_metadata *console_fetch_metadata(struct console *c, const char *topic);

struct registry_client *console_registry(struct console *c); /* after console_conf_end() */
void console_start_decoding(struct console *c);              /* sets c->decoder */
/* Frees both. If the lookup of a host name hangs, the process ends with `exit_code` instead. */
void console_close_registry(struct console *c, int exit_code);
void console_close_id_client(struct console *c, int exit_code); /* likewise */

/* Reads topics as a member of c->group. Without a group, or if a partition is named, reads the partitions directly. */
struct feed {
    rd_kafka_queue_t *queue;
    bool member;
    struct regex *include; /* --include; NULL: one topic */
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
bool feed_open(struct console *c, struct feed *f, const char *topic, const char *include, int32_t partition,
               int64_t offset); /* partition -1: all; offset: as in librdkafka; groups ignore it */
/* As feed_open(), but without a group no partition is read until feed_start(). */
bool feed_select(struct console *c, struct feed *f, const char *topic, const char *include,
                 int32_t partition);
bool feed_start(struct console *c, struct feed *f, struct feed_part *part, int64_t offset);
void feed_stop(struct feed_part *part);
/* Returns, for each of f->parts, the offset of its first record with that timestamp or a later one; -1: it has none. The time may also be
 * RD_KAFKA_OFFSET_BEGINNING or RD_KAFKA_OFFSET_END. NULL after console_fail(). */
int64_t *feed_find_offsets(struct console *c, const struct feed *f, int64_t time_ms);
/* Returns the number of messages. From time to time a member of a group also looks for new topics that match --include. */
ssize_t feed_read(struct console *c, struct feed *f, int wait_ms, rd_kafka_message_t **v, size_t capacity);
/* False: the message is the end of a partition, or an error, which is reported by console_fail(). */
bool feed_is_record(struct console *c, const rd_kafka_message_t *m);
void feed_close(struct console *c, struct feed *f); /* commits and leaves the group */
