/* `weir share-consume`: prints records as a member of a share group. It acknowledges a record only after it
 * has written all of it to stdout. It runs on weir's own client, because Debian's librdkafka has no share
 * groups. */
#include "base/check.h"
#include "base/text/text.h"
#include "base/time.h"
#include "tools/cli/commands.h"
#include "tools/cli/short_form.h"
#include "tools/client/topic_check.h"
#include "tools/console/record_format.h"
#include "tools/console/share_member.h"
#include <errno.h>
#include <signal.h>

#define DEFAULT_NAME "console-share-consumer" /* of the group and of the client */

/* clang-format off */
const struct flag flags_share_consume[] = {
    {"topic", 0, FLAG_TEXT, "NAME", NULL, NULL, "the topic to read"},
    {"group", 0, FLAG_TEXT, "NAME", DEFAULT_NAME, NULL, "the share group: each record goes to one of its members. A new group starts with new records, unless its setting share.auto.offset.reset says otherwise"},
    {"release", 0, FLAG_BOOL, NULL, NULL, NULL, "release the printed records: they are delivered again, until they reach the delivery limit"},
    {"reject", 0, FLAG_BOOL, NULL, NULL, NULL, "reject the printed records: they go to the group's dead-letter topic, if it has one"},
    {"reject-message-on-error", 0, FLAG_BOOL, NULL, NULL, NULL, "reject records that can't be read, and continue"},
    {"max-messages", 0, FLAG_NUMBER, "N", NULL, NULL, "stop after this number of records"},
    {"timeout-ms", 0, FLAG_NUMBER, "MS", NULL, NULL, "stop when no record has arrived for this time"},
    {"formatter-property", 0, FLAG_LIST, "NAME=VALUE", NULL, NULL, "how records are printed: print.key, print.value, print.timestamp, print.offset, print.partition, print.delivery, print.epoch, print.headers, key.separator, line.separator, headers.separator, null.literal"},
    {"property", 0, FLAG_LIST, "NAME=VALUE", NULL, NULL, "the older name of --formatter-property"},
    {"formatter-config", 0, FLAG_TEXT, "FILE", NULL, NULL, "how records are printed, as properties"},
    {"formatter", 0, FLAG_TEXT, "CLASS", NULL, "Java classes can't run here; use --formatter-property or --json", NULL},
    {"key-deserializer", 0, FLAG_TEXT, "CLASS", NULL, NULL, "StringDeserializer or ByteArrayDeserializer; both print the bytes unchanged"},
    {"value-deserializer", 0, FLAG_TEXT, "CLASS", NULL, NULL, "like --key-deserializer, but for values"},
    {"command-property", 0, FLAG_LIST, "NAME=VALUE", NULL, NULL, "a setting of the consumer: those of --command-config, and group.id, client.rack, max.poll.records, fetch.max.bytes, share.acquire.mode, allow.auto.create.topics"},
    {"consumer-property", 0, FLAG_LIST, "NAME=VALUE", NULL, NULL, "the older name of --command-property"},
    {"consumer-config", 0, FLAG_TEXT, "FILE", NULL, NULL, "the older name of --command-config"},
    {"from-beginning", 0, FLAG_BOOL, NULL, NULL, "The group decides where its members start; `weir share-groups --reset-offsets --to-earliest` moves it", NULL},
    {"enable-systest-events", 0, FLAG_BOOL, NULL, NULL, "Only Kafka's own system tests need it", NULL},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

struct printer {
    struct tool *t;
    const char *topic;
    struct record_format format;
    int64_t printed, max;
    bool pipe_closed;
};

static volatile sig_atomic_t interrupted;

static void on_signal(int number)
{
    (void)number;
    interrupted = 1;
}

/* ---- Printing ---- */

static bool wants_records(const struct printer *p)
{
    return p->printed < p->max && !interrupted && !p->pipe_closed && !p->t->ended;
}

/* Writes and empties t->out. Returns true if all bytes were written. The function calls try_write() even if
 * t->out is empty, in order to notice a closed pipe. */
static bool write_output(struct printer *p)
{
    struct tool *t = p->t;
    struct slice rest = bytes_slice(&t->out);

    t->out.len = 0;
    do {
        const ssize_t n = t->world->try_write(t->world->arg, rest);

        if (n >= 0 && (size_t)n == rest.len)
            return true;
        if (n >= 0)
            rest = slice_of(rest.p + n, rest.len - (size_t)n);
        else if (n == -EPIPE)
            p->pipe_closed = true;
        else if (n != -EINTR)
            tool_fail(t, "the output can't be written: %s", strerror((int)-n));
    } while (wants_records(p));
    return false;
}

static bool next_header(void *headers, struct slice *key, struct slice *value)
{
    bool bad = false;

    return record_header_next(headers, key, value, &bad);
}

/* Returns true once the whole record is written to stdout. Only then may the record be acknowledged. */
static bool print_record(void *arg, const struct acquired_record *r)
{
    struct printer *p = arg;
    struct slice headers = r->record.headers;
    const struct printed_record record = {
        .topic = p->topic,
        .partition = r->partition,
        .offset = r->record.offset,
        .timestamp = r->record.timestamp,
        .timestamp_type = r->batch->attributes & BATCH_APPEND_TIME ? TIMESTAMP_APPEND : TIMESTAMP_CREATE,
        .delivery_count = r->delivery_count,
        .key = r->record.key,
        .value = r->record.value,
        .next_header = next_header,
        .headers = &headers};

    if (!wants_records(p))
        return false;
    record_format_print(&p->format, &p->t->rows, &record);
    if (!write_output(p))
        return false;
    p->printed++;
    return true;
}

/* Returns the limit that a flag sets, or INT64_MAX. As in Kafka's tool, a negative number means no limit. */
static int64_t limit_of(const struct tool *t, const char *flag)
{
    if (!flag_given(&t->flags, flag) || flag_number(&t->flags, flag) < 0)
        return INT64_MAX;
    return flag_number(&t->flags, flag);
}

/* Polls until a limit is reached or the user interrupts. The time that the member needs to join the group
 * doesn't count against --timeout-ms. */
static void print_until_done(struct printer *p, struct share_member *m)
{
    int64_t last_record_at = session_now(p->t);

    while (wants_records(p) && write_output(p)) {
        const int64_t before = p->printed;
        const bool was_joining = share_member_is_joining(m);

        share_member_poll(m, p->max - p->printed);
        const int64_t now = session_now(p->t);
        if (p->printed > before || was_joining || share_member_is_joining(m)) {
            last_record_at = now;
        } else if ((now - last_record_at) / NS_PER_MS >= limit_of(p->t, "timeout-ms")) {
            share_member_fail_if_stalled(m); /* a script must not take an outage for an empty queue */
            return;
        }
    }
}

/* The first Ctrl-C lets the member acknowledge and leave, and the second ends the process. SIGTERM always
 * acts as the first, because timeout(1) sends it twice. Either signal interrupts a blocked write. */
static void consume(struct printer *p, const struct share_member_options *options)
{
    const struct sigaction once = {.sa_handler = on_signal, .sa_flags = (int)SA_RESETHAND};
    const struct sigaction always = {.sa_handler = on_signal};
    struct share_member *m = share_member_open(p->t, options);
    struct sigaction old_int, old_term;

    ASSERT(sigaction(SIGINT, &once, &old_int) == 0 && sigaction(SIGTERM, &always, &old_term) == 0);
    print_until_done(p, m);
    share_member_close(m);
    ASSERT(sigaction(SIGINT, &old_int, NULL) == 0 && sigaction(SIGTERM, &old_term, NULL) == 0);
}

/* ---- Arguments ---- */

static const char *setting_text(const struct tool *t, const char *name, const char *otherwise)
{
    const char *value = properties_get(&t->client_settings, name);

    return value ? value : otherwise;
}

static int32_t setting_number(struct tool *t, const char *name, const char *otherwise)
{
    int64_t number = 0;

    if (!slice_int(slice_trim(SLICE(setting_text(t, name, otherwise))), 1, INT32_MAX, &number))
        tool_usage(t, "%s must be a number above 0", name);
    return (int32_t)number;
}

static enum acknowledge_type acknowledge_type_of(const struct flags *flags)
{
    if (flag_given(flags, "reject"))
        return ACKNOWLEDGE_REJECT;
    return flag_given(flags, "release") ? ACKNOWLEDGE_RELEASE : ACKNOWLEDGE_ACCEPT;
}

/* Fills the member's options from the flags and the consumer's settings. Returns false after tool_usage(). */
static bool options_read(struct printer *p, struct share_member_options *o)
{
    struct tool *t = p->t;
    const char *group = flag_text(&t->flags, "group");
    const char *rack = setting_text(t, "client.rack", NULL);
    const struct slice mode = SLICE(setting_text(t, "share.acquire.mode", "batch_optimized"));

    *o = (struct share_member_options){
        .group = setting_text(t, "group.id", group),
        .topic = p->topic,
        .rack = rack ? SLICE(rack) : SLICE_NULL,
        .creates_topic = !short_form_has_name(&t->flags) &&
                         slice_is_true(SLICE(setting_text(t, "allow.auto.create.topics", "true"))),
        .limits_strictly = p->max < INT64_MAX || slice_is_caseless(mode, "record_limit"),
        .max_records = setting_number(t, "max.poll.records", "500"),
        .max_bytes = setting_number(t, "fetch.max.bytes", "52428800"),
        .reader = {.type = acknowledge_type_of(&t->flags),
                   .rejects_damaged = flag_given(&t->flags, "reject-message-on-error"),
                   .deliver = print_record,
                   .arg = p}};
    if (flag_given(&t->flags, "group") && strcmp(group, o->group) != 0)
        tool_usage(t, "--group %s contradicts the setting group.id=%s", group, o->group);
    else if (!slice_is_caseless(mode, "record_limit") && !slice_is_caseless(mode, "batch_optimized"))
        tool_usage(t, "share.acquire.mode must be batch_optimized or record_limit");
    else if (setting_text(t, "auto.offset.reset", NULL) || setting_text(t, "isolation.level", NULL))
        tool_usage(t, "a share consumer has no auto.offset.reset or isolation.level; `weir configs --alter "
                      "--group NAME` sets "
                      "share.auto.offset.reset and share.isolation.level for the whole group");
    return !t->ended;
}

void cmd_share_consume(struct tool *t)
{
    struct printer p = {.t = t, .topic = flag_text(&t->flags, "topic"), .max = limit_of(t, "max-messages")};
    struct share_member_options options;
    struct properties format;

    flag_apply_alias(&t->flags, "property", "formatter-property");
    flag_apply_alias(&t->flags, "consumer-property", "command-property");
    flag_apply_alias(&t->flags, "consumer-config", "command-config");
    t->client_id = DEFAULT_NAME;
    if (!p.topic)
        tool_usage(t, "share-consume needs --topic NAME");
    else if (flag_given(&t->flags, "reject") && flag_given(&t->flags, "release"))
        tool_usage(t, "--reject can't be combined with --release");
    else if (tool_read_flag_properties(t, "formatter-config", "formatter-property", &format)) {
        const char *why = record_format_init(&p.format, &format, &t->flags, &t->arena);

        if (why)
            tool_usage(t, "%s", why);
    }
    if (t->ended || !session_begin(t) || !options_read(&p, &options))
        return;
    if (short_form_has_name(&t->flags) && !topic_check_exists(t, p.topic))
        return;
    options.reader.codecs = codec_cache_new(t->heap);
    consume(&p, &options);
    codec_cache_drop(options.reader.codecs);
    if (p.pipe_closed)
        t->exit = EXIT_PIPE_CLOSED;
    else if (!t->ended && rows_are_text(&t->rows))
        tool_warn(t, "Processed a total of %lld messages", (long long)p.printed);
}
