/* Decodes keys and values for `weir dump`: control records, coordinators' records, metadata records. */
#include "base/text/utf8.h"
#include "proto/bigend.h"
#include "proto/records/TransactionLog.h"
#include "proto/transaction_status.h"
#include "tools/dump/dump.h"
#include <inttypes.h>

/* ---- Control records ---- */

/* Kafka's control record types. */
enum {
    CONTROL_ABORT,
    CONTROL_COMMIT,
    CONTROL_LEADER_CHANGE,
    CONTROL_SNAPSHOT_HEADER,
    CONTROL_SNAPSHOT_FOOTER,
    CONTROL_KRAFT_VERSION,
    CONTROL_KRAFT_VOTERS
};

/* Decodes a control record's value as the message type `name`, and prints it as JSON. The value begins with
 * its version. */
static void print_message_json(const char *name, struct slice value, struct arena *a, struct bytes *out)
{
    const struct proto_type *type = proto_type_find(SLICE(name));
    int16_t version = value.len >= 2 ? (int16_t)get_be16(value.p) : 0;
    void *message = type ? proto_new(type, a, 1) : NULL;

    if (!message || proto_decode(type, version, value, a, message))
        bytes_printf(out, "(not readable)");
    else
        proto_json(type, version, message, out);
}

void dump_control(struct slice key, struct slice value, struct arena *a, struct bytes *out)
{
    static const struct {
        const char *before, *message;
    } kinds[] = {
        [CONTROL_LEADER_CHANGE] = {" LeaderChange: ", "LeaderChangeMessage"},
        [CONTROL_SNAPSHOT_HEADER] = {" SnapshotHeader ", "SnapshotHeaderRecord"},
        [CONTROL_SNAPSHOT_FOOTER] = {" SnapshotFooter ", "SnapshotFooterRecord"},
        [CONTROL_KRAFT_VERSION] = {" KRaftVersion ", "KRaftVersionRecord"},
        [CONTROL_KRAFT_VOTERS] = {" KRaftVoters ", "VotersRecord"},
    };
    /* The key is a version and the record's type, of 16 bits each. */
    const int kind = key.len == 4 ? get_be16(key.p + 2) : -1;

    if ((kind == CONTROL_ABORT || kind == CONTROL_COMMIT) && value.len >= 6) {
        bytes_printf(out, " endTxnMarker: %s coordinatorEpoch: %d",
                     kind == CONTROL_ABORT ? "ABORT" : "COMMIT", (int32_t)get_be32(value.p + 2));
    } else if (kind >= 0 && kind <= CONTROL_KRAFT_VOTERS && kinds[kind].message) {
        bytes_printf(out, "%s", kinds[kind].before);
        print_message_json(kinds[kind].message, value, a, out);
    } else {
        bytes_printf(out, " controlType: UNKNOWN(%d)", kind);
    }
}

/* ---- Metadata records ---- */

static void dump_metadata(struct arena *a, struct slice value, struct bytes *out)
{
    struct record_message m;
    enum err err = record_message_decode(value, a, &m);

    if (err) {
        bytes_printf(out, "(not readable: %s)", err_text(err));
        return;
    }
    bytes_printf(out, "{\"type\":\"");
    record_message_name(&m, out);
    bytes_printf(out, "\",\"version\":%d,\"data\":", m.version);
    proto_json(m.schema, m.version, m.v, out);
    bytes_printf(out, "}");
}

/* ---- Records of coordinators ---- */

/* Prints a record's value as JSON. As in Kafka's tool, the state of a transaction is printed as its name,
 * which replaces the single digit that proto_json() writes. */
static void print_coordinator_value(const struct proto_type *type, int16_t version, const void *value,
                                    struct bytes *out)
{
    static const char field[] = "\"transactionStatus\":";
    const struct TransactionLogValue *transaction = value;
    const char *state =
        type == &TransactionLogValue_type ? transaction_state_name(transaction->transaction_status) : NULL;
    struct bytes json;

    if (!state) {
        proto_json(type, version, value, out);
        return;
    }
    bytes_init(&json, out->heap);
    proto_json(type, version, value, &json);
    const uint8_t *found = memmem(json.p, json.len, field, strlen(field));
    int digit = (int)(found - json.p) + (int)strlen(field);
    bytes_printf(out, "%.*s\"%s\"%.*s", digit, json.p, state, (int)json.len - digit - 1, json.p + digit + 1);
    bytes_drop(&json);
}

static void print_coordinator_record(struct dump *d, const char *topic, const struct record *r,
                                     struct bytes *out)
{
    const struct proto_record *kind;
    struct arena *a = &d->arena;

    if (proto_record_type(SLICE(topic), r->key, &kind)) {
        bytes_printf(out, " key: (a type that isn't known)");
        return;
    }
    void *key = proto_new(kind->key, a, 1);
    void *value = proto_new(kind->value, a, 1);
    if (proto_record_key_read(kind, r->key, a, key)) {
        bytes_printf(out, " key: (not readable)");
        return;
    }
    bytes_printf(out, " key: {\"type\":\"%d\",\"data\":", kind->type);
    proto_json(kind->key, 0, key, out);
    bytes_printf(out, "} payload: ");
    if (!r->value.p) {
        bytes_printf(out, "<DELETE>");
    } else if (r->value.len < 2 || proto_record_value_read(kind, r->value, a, value)) {
        bytes_printf(out, "(not readable)");
    } else {
        bytes_printf(out, "{\"version\":\"%d\",\"data\":", get_be16(r->value.p));
        print_coordinator_value(kind->value, get_be16(r->value.p), value, out);
        bytes_printf(out, "}");
    }
}

static void print_labelled_text(struct bytes *out, const char *label, struct slice text)
{
    bytes_printf(out, "%s", label);
    utf8_add(out, text);
}

void dump_payload(struct dump *d, const struct record *r, struct bytes *out)
{
    switch (d->decoder) {
    case DUMP_STRINGS:
        if (r->key.p)
            print_labelled_text(out, " key: ", r->key);
        if (r->value.p)
            print_labelled_text(out, " payload: ", r->value);
        break;
    case DUMP_METADATA:
        bytes_printf(out, " payload: ");
        dump_metadata(&d->arena, r->value, out);
        break;
    case DUMP_OFFSETS:
        print_coordinator_record(d, "__consumer_offsets", r, out);
        break;
    case DUMP_TRANSACTIONS:
        print_coordinator_record(d, "__transaction_state", r, out);
        break;
    case DUMP_SHARE:
        print_coordinator_record(d, "__share_group_state", r, out);
        break;
    }
}
