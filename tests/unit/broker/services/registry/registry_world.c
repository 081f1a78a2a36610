#include "registry_world.h"
#include "base/check.h"
#include "base/text/text.h"
#include "broker/services/step/owner.h"

static const char *const SUBJECTS[] = {"a", "b", "c", NULL};
static const char *const EXTRAS[] = {"'metadata':{'properties':{'g':'1'}}",
                                     "'ruleSet':{'domainRules':[{'name':'r','type':'T'}]}",
                                     "'metadata':{},'ruleSet':{}"};
static const char *const SETTINGS[] = {"{'compatibilityGroup':'g'}",
                                       "{'overrideMetadata':{'properties':{'g':'2'}}}",
                                       "{'compatibility':null,'overrideMetadata':null}"};

static struct slice slice_or_null(const char *text)
{
    return text ? SLICE(text) : SLICE_NULL;
}

static void load(struct registry_world *w)
{
    w->core = registry_new(w->core_heap, (uint64_t)w->log.n, w->accounts, w->memory_max);
    for (int i = 0; i < w->log.n; i++)
        (void)registry_replay(w->core, w->log.v[i].key, w->log.v[i].value, w->log.v[i].owner);
}

static void unload(struct registry_world *w)
{
    registry_close(w->core, E_NOT_COORDINATOR, &w->fx);
    ASSERT(heap_used(w->core_heap) == 0 && accounts_used(w->accounts, ACCOUNT_SCHEMAS) == 0);
}

void registry_world_init(struct registry_world *w)
{
    w->heap = heap_new(false);
    w->core_heap = heap_new(false);
    w->accounts = accounts_new(w->heap, NULL, 1);
    arena_init(&w->arena, w->heap, SIZE_MAX);
    step_effects_init(&w->fx, w->heap);
    load(w);
}

void registry_world_drop(struct registry_world *w)
{
    unload(w);
    step_effects_drop(&w->fx);
    arena_drop(&w->arena);
    accounts_free(w->accounts);
    heap_drop(w->core_heap);
    heap_drop(w->heap);
}

struct slice registry_world_json(struct registry_world *w, const char *text)
{
    const struct slice json = slice_or_null(text ? arena_str(&w->arena, SLICE(text)) : NULL);

    for (size_t i = 0; i < json.len; i++)
        json.p[i] = json.p[i] == '\'' ? '"' : json.p[i];
    return json;
}

static void add_to_log(struct registry_world *w, struct logged_record r)
{
    r = (struct logged_record){arena_copy(&w->arena, r.key), arena_copy(&w->arena, r.value),
                               arena_copy(&w->arena, r.owner)};
    *vector_add(&w->arena, &w->log) = r;
}

enum err registry_world_append(struct registry_world *w, struct logged_record r)
{
    add_to_log(w, r);
    return registry_replay(w->core, r.key, r.value, r.owner);
}

int registry_world_step(struct registry_world *w, struct RegistryRequest in)
{
    struct slice *const never_null[] = {&in.prefix,     &in.text,   &in.normalized_text,
                                        &in.references, &in.extras, &in.settings};
    struct step_request r = {.in = &in, .out = &w->out, .arena = &w->arena};

    for (size_t i = 0; i < sizeof(never_null) / sizeof(*never_null); i++)
        *never_null[i] = never_null[i]->p ? *never_null[i] : SLICE("");
    w->out = (struct RegistryResponse){0};
    proto_defaults(&RegistryResponse_type, &w->out);
    list_init(&r.link);
    registry_request(w->core, &r, (struct step_time){0}, &w->fx);
    ASSERT(!list_empty(&w->fx.responses_committed));
    for (int i = 0; i < w->fx.records.n && !w->append_error; i++) {
        const struct batch_record *record = &w->fx.records.v[i];

        add_to_log(w, (struct logged_record){record->key, record->value, owner_of_step_record(record)});
    }
    if (w->fx.records.n > 0)
        registry_appended(w->core, &w->fx, w->append_error, (struct step_time){0});
    ASSERT(w->out.error_code != err_wire(E_CORRUPT_MESSAGE)); /* it can read all that it writes */
    list_remove(&r.link);
    step_effects_reset(&w->fx);
    return w->out.error_code ? SR_STORE_FAILED : w->out.status;
}

int registry_world_request(struct registry_world *w, struct RegistryRequest in)
{
    const int status = registry_world_step(w, in);

    in.fingerprint = w->out.fingerprint;
    return status || !in.fingerprint || w->out.may_have_written ? status : registry_world_step(w, in);
}

static const char *list_versions(struct registry_world *w, bool with_text)
{
    struct RegistryRequest in = {.operation = REGISTRY_LIST, .with_deleted = true, .with_text = with_text};
    struct bytes text = {.heap = w->heap};
    struct json j = {.out = &text};

    do {
        ASSERT(registry_world_step(w, in) == 0);
        for (int i = 0; i < w->out.entries.n; i++) {
            const struct RegistryResponse_Entry *e = &w->out.entries.v[i];

            bytes_printf(&text, e->is_deleted ? "(%s:%d=%d) " : "%s:%d=%d ", arena_str(&w->arena, e->subject),
                         e->version, e->id);
            if (with_text) {
                entry_write_schema(&j, e);
                bytes_printf(&text, "%02x%02x", e->guid.b[0], e->guid.b[1]);
            }
        }
        in.subject = w->out.next_subject;
        in.skip = w->out.next_skip;
    } while (w->out.has_more);
    const char *all = text.p ? arena_str(&w->arena, bytes_slice(&text)) : "";
    bytes_drop(&text);
    return all;
}

const char *registry_world_versions(struct registry_world *w)
{
    return list_versions(w, false);
}

static const char *describe_state(struct registry_world *w)
{
    const char *text = arena_printf(&w->arena, "%s %zu", list_versions(w, true),
                                    accounts_used(w->accounts, ACCOUNT_SCHEMAS));

    for (size_t i = 0; i < sizeof(SUBJECTS) / sizeof(*SUBJECTS); i++) {
        REQUEST(w, GET_CONFIG, .subject = slice_or_null(SUBJECTS[i]));
        text = arena_printf(&w->arena, "%s %d %d %d %s", text, w->out.status, w->out.level, w->out.normalize,
                            arena_str(&w->arena, w->out.settings));
        REQUEST(w, GET_MODE, .subject = slice_or_null(SUBJECTS[i]));
        text = arena_printf(&w->arena, "%s %d %d", text, w->out.status, w->out.mode);
    }
    return text;
}

void registry_world_compact(struct registry_world *w, int n)
{
    const char *before = describe_state(w);
    int kept = 0;

    for (int i = 0; i < w->log.n; i++) {
        bool stays = i >= n || w->log.v[i].value.p;

        for (int later = i + 1; later < n && stays; later++)
            stays = !slice_eq(w->log.v[i].key, w->log.v[later].key);
        if (stays)
            w->log.v[kept++] = w->log.v[i];
    }
    w->log.n = kept;
    unload(w);
    load(w);
    ASSERT(strcmp(before, describe_state(w)) == 0);
}

static int choose(uint64_t *choices, int n)
{
    const int choice = (int)(*choices % (uint64_t)n);

    *choices /= (uint64_t)n;
    return choice;
}

struct RegistryRequest registry_world_any_request(struct registry_world *w, uint64_t choices)
{
    struct RegistryRequest in = {0};
    bool *const flags[] = {&in.permanent,    &in.with_deleted,  &in.latest_only, &in.with_text,
                           &in.with_imports, &in.with_defaults, &in.force};
    const int op = choose(&choices, 2 * REGISTRY_OPS), referred = choose(&choices, 16);

    in.operation = (int8_t)(op < REGISTRY_OPS ? op : op % 2 ? REGISTRY_REGISTER : REGISTRY_DELETE);
    in.subject = slice_or_null(SUBJECTS[choose(&choices, 4)]);
    in.user = slice_or_null(SUBJECTS[choose(&choices, 4)]);
    in.version = choose(&choices, 2) ? choose(&choices, 6) - 1 : 0;
    in.id = choose(&choices, 2) ? choose(&choices, 32) : 0;
    in.type = (int8_t)choose(&choices, 3);
    in.text = slice_of("\"\\\0\nx", (size_t)choose(&choices, 6));
    in.normalized_text = slice_head(in.text, 2);
    in.level = (int8_t)choose(&choices, COMPAT_LEVELS);
    in.mode = (int8_t)(choose(&choices, 2) ? choose(&choices, REGISTRY_MODES) : MODE_UNSET);
    in.normalize = (int8_t)choose(&choices, 3);
    for (size_t i = 0; i < sizeof(flags) / sizeof(*flags); i++)
        *flags[i] = choose(&choices, 2);
    if (choose(&choices, 3) == 0)
        in.extras = registry_world_json(w, EXTRAS[choose(&choices, 3)]);
    if (choose(&choices, 3) == 0)
        in.settings = registry_world_json(w, SETTINGS[choose(&choices, 3)]);
    if (referred < 6)
        in.references =
            registry_world_json(w, arena_printf(&w->arena, "[{'name':'n','subject':'%s','version':%d}]",
                                                SUBJECTS[referred / 2], 1 + referred % 2));
    return in;
}
