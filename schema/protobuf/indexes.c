/* A record names its message by indexes: the message's position in the file, or in the message around it.
 * Clients don't agree on whether the entry type of a map has a position:
 *
 *     message Order {                     in the descriptor      in the text
 *       map<string, string> tags = 1;     0 (TagsEntry)
 *       message Paid {}                   1                      0
 *       message Refunded {}               2                      1
 *     }
 *
 * The serializers for Python and Go count in the descriptor, and Java's deserializer counts the word
 * `message` in the text. Java's serializer spells each entry out, as a message with the option map_entry, and
 * counts it unless it asks for normalization. JavaScript's serializer never counts an entry.
 *
 * The rules:
 * 1. An entry stays spelled out if a message follows it, so that both counts agree. Other entries become
 *    `map<K, V>`, because Go and protoc refuse the option map_entry. A posted descriptor has all its entries
 *    spelled out.
 * 2. If the sender doesn't count the entries that it spells out, they move behind the messages.
 * 3. A text that has `map<K, V>` before a message stays so. That message may then be named by either count,
 *    or by any index between them, because Go prints maps first wherever they were. An index that fits two
 *    messages names none. */
#include "base/check.h"
#include "proto/varint.h"
#include "schema/protobuf/stages.h"
#include "schema/protobuf/wire.h"

static bool is_entry(const struct pb_node *message)
{
    return message->form == FORM_MAP_ENTRY;
}

static bool was_spelled_out(const struct pb_node *message)
{
    return is_entry(message) && message->owner && !message->owner->has_map_syntax;
}

/* Applies rule 2: moves the entries that were spelled out behind the other messages, also in the
 * descriptor. */
static void move_entries_behind(struct schema_work *w, struct pb_node *scope)
{
    struct pb_nodes moved = {0};

    for (int wants_entries = 0; wants_entries <= 1; wants_entries++)
        each_value (message, scope->messages)
            if (was_spelled_out(message) == wants_entries)
                *vector_add(w->arena, &moved) = message;
    ASSERT(moved.n == scope->messages.n);
    scope->messages = moved;
    for (int i = 0; i < moved.n; i++) {
        moved.v[i]->number = i;
        scope->message->messages[i] = moved.v[i]->message;
    }
}

/* Applies rule 1, and gives each message of the scope its index in the printed text. An entry that is printed
 * as map<K, V> takes no index there. */
static void count_in_text(struct pb_node *scope)
{
    int last = scope->messages.n - 1; /* becomes the last message that is no entry */
    int index = 0;

    while (last >= 0 && is_entry(scope->messages.v[last]))
        last--;
    for (int i = 0; i < scope->messages.n; i++) {
        struct pb_node *m = scope->messages.v[i];

        m->is_spelled_out = i < last && was_spelled_out(m);
        m->index_in_text = index;
        index += m->is_spelled_out || !is_entry(m) || !m->owner;
        ASSERT(m->number == i && m->index_in_text <= i);
    }
}

/* Returns true if the sender's serializer doesn't count the entries of maps. Java posts a text, or with
 * schema.format=serialized a descriptor that is named "default". Python posts a descriptor with its file's
 * name, and counts the entries even if it asks for normalization. */
static bool skips_entries(const struct pb_file *file, struct schema_sender sender, bool is_from_text)
{
    const char *name = file->descriptor->name;
    const bool is_java = is_from_text || (name && strcmp(name, "default") == 0);

    return slice_starts_with(sender.client, "javascript/") || (is_java && sender.asks_to_normalize);
}

void pb_place_messages(struct schema_work *w, struct pb_file *file, struct schema_sender sender,
                       bool is_from_text)
{
    const bool sender_skips_entries = skips_entries(file, sender, is_from_text);

    each_value (n, file->nodes) {
        if (n->kind == NODE_MESSAGE && sender_skips_entries)
            move_entries_behind(w, n);
        count_in_text(n);
    }
}

/* Confluent's normal form has `map<K, V>` before the messages, and its producers count in the text. So with
 * normalization it is enough that each index by which the posted message may be named also names the stored
 * one. */
bool pb_have_same_indexes(struct schema_work *w, const struct pb_file *posted, const struct pb_file *stored,
                          bool normalizes)
{
    each_value (m, posted->nodes) {
        if (m->kind != NODE_MESSAGE || is_entry(m))
            continue;
        const struct pb_node *other = pb_index_find(w, &stored->symbols, m->full_name, BY_NAME);

        if (!other || other->index_in_text != m->index_in_text || other->number < m->number)
            return false;
        if (!normalizes && other->number != m->number)
            return false;
    }
    return true;
}

/* ---- in a record ---- */

/* Returns the message of the scope that a record's index names, or NULL. By rule 3, a message has all indexes
 * from its index in the text to its index in the descriptor. Adds a problem only if the index fits two
 * messages. */
static const struct pb_node *message_at(struct schema_work *w, const struct pb_node *scope, int32_t index)
{
    const struct pb_node *found = NULL;

    for (int i = index; i >= 0 && i < scope->messages.n && schema_step(w, 1); i++) {
        const struct pb_node *m = scope->messages.v[i];

        if (m->index_in_text > index)
            break;
        if (is_entry(m))
            continue;
        if (found) {
            schema_fail(w,
                        "the message index %d may mean %.100s or %.100s, because a map is declared before "
                        "them, and only some clients count maps; declare the maps after the messages",
                        index, found->full_name + 1, m->full_name + 1);
            return NULL;
        }
        found = m;
    }
    return found;
}

/* The count of the indexes comes first. The count 0 is short for the one index 0, the file's first
 * message. */
const struct pb_node *pb_take_indexes(struct schema_work *w, const struct pb_node *n, struct slice *payload)
{
    const uint8_t *at = payload->p;
    const uint8_t *end = at + payload->len;
    int32_t count;
    int32_t index = 0;

    if (!varint_read_i32(&at, end, &count) || count < 0)
        return NULL;
    do {
        if (count > 0 && !varint_read_i32(&at, end, &index))
            return NULL;
        n = message_at(w, n, index);
        if (!n)
            return NULL;
    } while (--count > 0);
    *payload = slice_of(at, (size_t)(end - at));
    return n;
}

/* Appends the count of the indexes, and then the indexes from the file down to `n`. The recursion counts the
 * levels on its way up, so `count` is the number of levels below `n`. Returns false if an index is
 * ambiguous. */
static bool put_path(struct schema_work *w, const struct pb_node *n, int count, struct bytes *out)
{
    if (!n->parent) {
        pb_put_varint(out, zigzag(count));
        return true;
    }
    if (!put_path(w, n->parent, count + 1, out) || message_at(w, n->parent, n->number) != n)
        return false;
    pb_put_varint(out, zigzag(n->number));
    return true;
}

bool pb_put_indexes(struct schema_work *w, const struct pb_node *message, struct bytes *out)
{
    const struct pb_node *root = message->file->root;

    ASSERT(message->kind == NODE_MESSAGE);
    if (is_entry(message))
        return pb_fail(w, message, "is the entry of a map, so it can't be a record");
    /* The file's first message is written as an empty path. */
    return put_path(w, message == root->messages.v[0] ? root : message, 0, out);
}
