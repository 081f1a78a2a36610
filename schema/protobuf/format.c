/* Implements the interface of schema/schema.h for protobuf. It finds a file's imports, and takes the file
 * through the stages of stages.h. A schema is posted as the text of a .proto file, or as a serialized
 * descriptor in base64. */
#include "base/crypto/crypto.h"
#include "base/include_file.h"
#include "proto/protobuf.h"
#include "schema/protobuf/stages.h"
#include "schema/protobuf/wire.h"

/* The numbers of the fields in which a descriptor has the messages of a file, and those within a message. */
enum { FILE_MESSAGES = 4, MESSAGE_MESSAGES = 3 };

struct slice pb_system_files(void), pb_own_files(void), pb_standard_options(void);
INCLUDE_FILE(pb_system_files, "build/gen/google_protobuf.txt")
INCLUDE_FILE(pb_own_files, "schema/protobuf/built_in.txt")
INCLUDE_FILE(pb_standard_options, "schema/protobuf/standard_options.proto")

static struct pb_file *from_text(struct schema_work *w, const struct schema_source *source);

/* ---- imports ---- */

/* Returns the text of a built-in file, or a null slice. In `files`, each file follows a line "# name". */
static struct slice find_text(struct slice files, const char *name)
{
    struct slice file, heading;

    while (slice_cut(&files, '#', &file))
        if (slice_cut(&file, '\n', &heading) && slice_is(slice_trim(heading), name))
            return file;
    return SLICE_NULL;
}

/* Returns the imported file of this name, or NULL. A reference of the schema wins over a built-in file. A
 * built-in file is parsed anew for each import. */
static const struct pb_file *find_import(struct schema_work *w, const struct schema_source *source,
                                         const char *name)
{
    const struct slice wanted = SLICE(name);

    for (int i = 0; i < source->n_imports && schema_step(w, 1); i++)
        if (slice_eq(source->imports[i].name, wanted))
            return (const struct pb_file *)source->imports[i].schema;
    const struct slice text =
        find_text(slice_starts_with(wanted, "google/protobuf/") ? pb_system_files() : pb_own_files(), name);

    if (!schema_step(w, 100) || !text.p)
        return NULL;
    return from_text(w, &(struct schema_source){.text = text, .is_stored = true});
}

/* Adds those files of `more` that `to` doesn't have yet. */
static void add_files(struct schema_work *w, struct pb_files *to, const struct pb_files *more)
{
    for (int i = 0; i < more->n && schema_step(w, 1 + to->n / 32); i++) {
        int at = 0;

        while (at < to->n && to->v[at] != more->v[i])
            at++;
        if (at == to->n)
            *vector_add(w->arena, to) = more->v[i];
    }
}

/* Fills in the file's lists `exported`, `visible` and `reachable`. A stored schema may lack an import, or
 * have one twice, because another registry may have accepted that. */
static bool add_imports(struct schema_work *w, struct pb_file *file, const struct schema_source *source)
{
    const PbFile *d = file->descriptor;
    const struct pb_file **imports = arena_array(w->arena, const struct pb_file *, d->n_imports);

    *vector_add(w->arena, &file->exported) = file;
    *vector_add(w->arena, &file->visible) = file;
    for (size_t i = 0; i < d->n_imports; i++) {
        for (size_t k = 0; k < i && !file->is_stored; k++)
            if (!schema_step(w, 1) || strcmp(d->imports[k], d->imports[i]) == 0)
                return schema_fail(w, "it imports %s twice", d->imports[i]);
        imports[i] = find_import(w, source, d->imports[i]);
        if (imports[i])
            add_files(w, &file->visible, &imports[i]->exported);
        else if (!file->is_stored || w->exceeded)
            return schema_fail(w, "it imports %.200s, but has no reference of that name", d->imports[i]);
    }
    for (size_t i = 0; i < d->n_public_imports; i++)
        if (imports[d->public_imports[i]])
            add_files(w, &file->exported, &imports[d->public_imports[i]]->exported);
    add_files(w, &file->reachable, &file->visible);
    for (size_t i = 0; i < d->n_imports; i++)
        if (imports[i])
            add_files(w, &file->reachable, &imports[i]->reachable);
    return !w->exceeded;
}

/* ---- from a descriptor to a file ---- */

static bool has_options(const struct pb_node *n)
{
    return n->options && n->options->len > 0;
}

/* Runs pb_check(), and converts the options around it: from text to their encoding, which the check reads,
 * and then to their canonical text. The definitions of the standard options are parsed only if the file has
 * options, and into a scratch arena, so that they don't stay in the file's memory. */
static bool check_with_options(struct schema_work *w, struct pb_file *file, bool are_text)
{
    const struct pb_nodes *nodes = &file->nodes;
    struct arena *lasting = w->arena;
    struct arena scratch;
    int first = 0;

    while (first < nodes->n && !has_options(nodes->v[first]))
        first++;
    if (first == nodes->n)
        return pb_check(w, file);
    arena_init(&scratch, lasting->heap, SIZE_MAX);
    w->arena = &scratch;
    const struct pb_file *standard = from_text(w, &(struct schema_source){.text = pb_standard_options()});
    bool ok = standard;

    w->arena = lasting;
    for (int i = first; ok && are_text && i < nodes->n; i++)
        ok = !has_options(nodes->v[i]) || pb_options_encode(w, standard, nodes->v[i]);
    ok = ok && pb_check(w, file);
    for (int i = first; ok && i < nodes->n; i++)
        ok = !has_options(nodes->v[i]) || pb_options_describe(w, standard, nodes->v[i]);
    arena_drop(&scratch);
    return ok;
}

static struct pb_file *make_file(struct schema_work *w, PbFile *d, const struct schema_source *source,
                                 bool is_from_text)
{
    struct pb_file *file = arena_alloc(w->arena, sizeof(*file));

    file->schema.format = &protobuf_format;
    file->descriptor = d;
    file->is_proto3 = pb_has_syntax(d, "proto3");
    file->is_stored = source->is_stored;
    if (!add_imports(w, file, source) || !pb_link(w, file) || !check_with_options(w, file, is_from_text))
        return NULL;
    pb_place_messages(w, file, source->sender, is_from_text);
    return file;
}

static struct pb_file *from_text(struct schema_work *w, const struct schema_source *source)
{
    PbFile *d = pb_parse(w, source->text);

    return d ? make_file(w, d, source, true) : NULL;
}

/* ---- serialized descriptors ---- */

/* Returns true if the messages of an encoded descriptor aren't nested too deeply. This is checked before the
 * descriptor is decoded, because the decoder recurses. */
static bool is_shallow(struct schema_work *w, struct slice rest, int depth)
{
    const int32_t nested_tag = depth == 0 ? FILE_MESSAGES : MESSAGE_MESSAGES;

    if (depth > PB_NESTING_MAX)
        return false;
    while (rest.len > 0) {
        struct pb_raw raw;

        if (!pb_take_raw(w, &rest, &raw))
            return false;
        if (raw.tag == nested_tag && !is_shallow(w, raw.bytes, depth + 1))
            return false;
    }
    return true;
}

static bool are_below(const int32_t *indexes, size_t n, size_t limit)
{
    for (size_t i = 0; i < n; i++)
        if ((size_t)indexes[i] >= limit)
            return false;
    return true;
}

/* Decodes and checks a serialized FileDescriptorProto, and prints it as the text of a .proto file. */
static bool descriptor_to_text(struct schema_work *w, const struct schema_source *source, struct slice bytes,
                               struct bytes *out)
{
    PbFile *d = NULL;

    if (schema_step(w, (int64_t)bytes.len) && is_shallow(w, bytes, 0)) {
        const size_t max = arena_limit(w->arena, w->bytes_max - w->arena->used);

        d = protobuf_decode(&pb_file__descriptor, bytes, w->arena);
        w->arena->max = max;
    }
    if (!d || !are_below(d->public_imports, d->n_public_imports, d->n_imports) ||
        !are_below(d->weak_imports, d->n_weak_imports, d->n_imports))
        return schema_fail(w, "it is base64, but as a FileDescriptorProto it is malformed, is nested too "
                              "deeply, or takes too much memory");
    if (!pb_has_syntax(d, "proto2") && !pb_has_syntax(d, "proto3"))
        return schema_fail(w, "editions aren't supported; use proto2 or proto3");
    const struct pb_file *file = make_file(w, d, source, false);

    return file && pb_print(w, file, (struct pb_layout){0}, out);
}

/* Makes a file from a serialized descriptor. A descriptor can say things that no text can, but the registry
 * stores a text. So the descriptor is printed and parsed again, and the schema means the same now as after a
 * restart. */
static struct pb_file *from_descriptor(struct schema_work *w, const struct schema_source *source,
                                       struct slice bytes)
{
    struct bytes text = {.heap = w->arena->heap};
    struct arena *lasting = w->arena;
    struct arena scratch;
    struct schema_source printed = *source;

    arena_init(&scratch, lasting->heap, SIZE_MAX);
    w->arena = &scratch;
    const bool ok = descriptor_to_text(w, source, bytes, &text);

    w->arena = lasting;
    if (!ok)
        arena_take(lasting, &scratch); /* the error message is in the scratch arena */
    arena_drop(&scratch);
    printed.text = bytes_slice(&text);
    printed.sender = (struct schema_sender){0}; /* the messages have their places already */
    struct pb_file *file = ok ? from_text(w, &printed) : NULL;

    bytes_drop(&text);
    return file;
}

static const struct schema *parse(struct schema_work *w, const struct schema_source *source)
{
    const struct slice text = slice_trim(source->text);

    if (text.len == 0) {
        schema_fail(w, "it is empty");
        return NULL;
    }
    const struct slice bytes = memchr(text.p, ' ', text.len) ? SLICE_NULL : base64_read(w->arena, text);

    if (bytes.p)
        return (const struct schema *)from_descriptor(w, source, bytes);
    return (const struct schema *)from_text(w, source);
}

static bool print(struct schema_work *w, const struct schema *s, enum schema_style style, struct bytes *out)
{
    const struct pb_file *file = (const struct pb_file *)s;
    struct bytes encoded = {.heap = out->heap};

    if (style != SCHEMA_SERIALIZED)
        return pb_print(w, file, (struct pb_layout){.is_sorted = style == SCHEMA_NORMALIZED}, out);
    if (!schema_step(w, (int64_t)pb_file__get_packed_size(file->descriptor)))
        return false;
    protobuf_encode(&file->descriptor->base, &encoded);
    base64_add(out, bytes_slice(&encoded));
    bytes_drop(&encoded);
    return true;
}

static bool is_same(struct schema_work *w, const struct schema *posted, const struct schema *stored,
                    bool normalizes)
{
    const struct pb_file *a = (const struct pb_file *)posted;
    const struct pb_file *b = (const struct pb_file *)stored;
    const struct pb_layout layout = {.is_sorted = normalizes, .is_outline = true};
    struct bytes one = {.heap = w->arena->heap}, other = {.heap = w->arena->heap};
    const bool are_equal = pb_have_same_indexes(w, a, b, normalizes) && pb_print(w, a, layout, &one) &&
                           pb_print(w, b, layout, &other) && slice_eq(bytes_slice(&one), bytes_slice(&other));

    bytes_drop(&one);
    bytes_drop(&other);
    return are_equal;
}

const struct schema_format protobuf_format = {parse, print, pb_can_read, pb_decode, pb_encode, is_same};
