/* The state and the decisions of the schema registry: subjects, versions, ids and settings. This is the
 * "core" of a coordinator, which does no I/O (step/step.h). The core stores schemas as texts, and never
 * parses one. The broker that serves the client parses and compares schemas, in its thread pool. So a
 * registration takes two requests to the coordinator:
 *
 *       REGISTER ──► the versions to compare with, and their fingerprint ──► the pool compares ──► REGISTER with that fingerprint
 *
 * If those versions have changed meanwhile, the second request is answered like a first one, and the broker
 * compares again.
 *
 * Memory: each version and setting counts in the account of the user who wrote it.
 * Always: 1. an id never means two schemas, also after a permanent deletion and compaction
 *         2. a version that another version refers to stays until the referring version has gone
 *         3. if the topic's last record is from another registry, such as Confluent's, nothing is written
 *            until an operator takes the topic over (records.c)
 *         4. every response waits until the records that it shows have committed
 *         5. no schema is registered whose GUID already means another schema */
#pragma once
#include "broker/services/step/step.h"
#include "config/topic_config.h"
#include "proto/schema/Registry.h"
#include "schema/identity.h"

enum {
    SUBJECT_LEN_MAX = 500,
    SUBJECT_VERSIONS_MAX = 10000,
    /* The limit on the references of one schema. The limit also applies to the references in one response,
     * including the indirect ones. */
    REFERENCES_MAX = 1000,
    /* Bytes of a schema's references; limited because the coordinator parses them on its loop. */
    REFERENCES_TEXT_MAX = 128 << 10,
    /* Bytes of a subject's settings; limited because the coordinator parses them on its loop. */
    SETTINGS_TEXT_MAX = 128 << 10,
    REGISTRY_RESPONSE_MAX = 8 << 20,
    VERSION_LATEST = -1
};

/* The operations of a Registry request, which a broker sends to the registry's coordinator. The numbers are
 * sent on the wire, so they must not change. Each operation's comment names the request fields that it uses.
 * A version or id of 0 means none, and a null subject stands for the whole registry. A response with HasMore
 * is one page: ask again with NextSubject and NextSkip. */
enum registry_op {
    /* Lists the versions of all subjects, in order. Fields: Prefix, WithDeleted, LatestOnly, WithText. */
    REGISTRY_LIST,
    REGISTRY_LIST_VERSIONS, /* fields: Subject, WithDeleted */
    /* Lists one version of each schema that refers to the given version. Fields: Subject, Version,
     * WithDeleted. */
    REGISTRY_LIST_REFERRERS,
    REGISTRY_GET_VERSION, /* fields: Subject, Version, WithDeleted, WithImports */
    /* Lists the versions that have one schema; only the first entry has the schema's text. Fields: Id or
     * Guid, WithDeleted, LatestOnly, WithText, WithImports. */
    REGISTRY_GET_ID,
    REGISTRY_GET_IMPORTS, /* Gets the schemas that the field References refers to. */
    /* Finds a schema in a subject. Fields: Subject, WithDeleted, and the schema: Type, Text, NormalizedText,
     * Normalize, References, Extras. */
    REGISTRY_LOOK_UP,
    /* Gets the versions with which a new schema has to be compatible. Fields: Subject, Version, References,
     * Extras. */
    REGISTRY_CHECK,
    /* Registers a schema in a subject. Fields: Subject, a schema as for REGISTRY_LOOK_UP, Fingerprint,
     * LatestOnly. In the mode IMPORT also Id, Version and Guid. */
    REGISTRY_REGISTER,
    REGISTRY_DELETE,     /* fields: Subject, Version, Permanent */
    REGISTRY_GET_CONFIG, /* fields: Subject, WithDefaults */
    /* Changes a subject's config. Fields: Subject, Level, Normalize, Settings; a null in Settings removes
     * that setting. A request without any value deletes the config, and the response has the old values. */
    REGISTRY_SET_CONFIG,
    REGISTRY_GET_MODE, /* fields: Subject, WithDefaults */
    /* Changes a subject's mode. Fields: Subject, Mode, Force. A request without a mode deletes the subject's
     * mode, and the response has the old value. */
    REGISTRY_SET_MODE,
    REGISTRY_TAKE_OVER,
    /* Lists the Ids and Guids of the versions of Subject that aren't deleted, if there are any. */
    REGISTRY_LIST_IDS,
    /* Finds the newest version whose metadata has the properties in Extras. Fields: Subject, Extras,
     * WithDeleted, WithImports. */
    REGISTRY_FIND_BY_METADATA,
    REGISTRY_OPS
};

enum entry_role {
    ENTRY_RESULT = 1,
    /* Another entry of the response, or the request's schema, refers to this entry's schema. Such an entry
     * comes after the entries to which its own schema refers. */
    ENTRY_IMPORT = 2,
    /* The request's schema must be compatible with this entry, at the response's Level. */
    ENTRY_TO_CHECK = 4,
    /* This entry may be the same as the request's schema, although the texts differ: see schema_is_same(). */
    ENTRY_MAY_EQUAL = 8,
};

enum compatibility {
    COMPAT_UNSET,
    COMPAT_NONE,
    COMPAT_BACKWARD,
    COMPAT_FORWARD,
    COMPAT_FULL,
    COMPAT_BACKWARD_TRANSITIVE,
    COMPAT_FORWARD_TRANSITIVE,
    COMPAT_FULL_TRANSITIVE,
    COMPAT_LEVELS
};
enum registry_mode {
    MODE_UNSET,
    MODE_READWRITE,
    MODE_READONLY,
    MODE_READONLY_OVERRIDE,
    MODE_IMPORT,
    REGISTRY_MODES
};
enum normalization { NORMALIZE_UNSET, NORMALIZE_NO, NORMALIZE_YES };

/* The error_code values of Confluent's REST API. The first three digits of a code are its HTTP status. */
enum registry_status {
    SR_BAD_REQUEST = 400,
    SR_NOT_FOUND = 404,
    SR_INCOMPATIBLE = 409,
    SR_WRONG_MEDIA_TYPE = 415,
    SR_FORBIDDEN = 40301,
    SR_NO_SUBJECT = 40401,
    SR_NO_VERSION = 40402,
    SR_NO_SCHEMA = 40403,
    SR_SUBJECT_SOFT_DELETED = 40404,
    SR_SUBJECT_NOT_SOFT_DELETED = 40405,
    SR_VERSION_SOFT_DELETED = 40406,
    SR_VERSION_NOT_SOFT_DELETED = 40407,
    SR_NO_CONFIG = 40408,
    SR_NO_MODE = 40409,
    SR_INVALID_SCHEMA = 42201,
    SR_INVALID_VERSION = 42202,
    SR_INVALID_LEVEL = 42203,
    SR_INVALID_MODE = 42204,
    SR_NOT_PERMITTED = 42205,
    SR_IS_REFERENCED = 42206,
    SR_OTHER_ID = 42207,
    SR_INVALID_SUBJECT = 42208,
    SR_TOO_LARGE = 42209,
    SR_OVER_QUOTA = 42901,
    SR_STORE_FAILED = 50001,
    SR_TIMED_OUT = 50002,
    SR_NO_LEADER = 50004,
};

/* ---- the core; `core` is a struct registry ---- */

struct registry *registry_new(struct heap *heap, uint64_t seed, struct accounts *accounts, size_t memory_max);
enum err registry_replay(void *core, struct slice key, struct slice value, struct slice owner);
void registry_request(void *core, struct step_request *r, struct step_time now, struct step_effects *fx);
void registry_appended(void *core, struct step_effects *fx, enum err err, struct step_time now);
void registry_refuse(struct step_request *r, enum err err);
void registry_close(void *core, enum err err, struct step_effects *fx);
int32_t registry_last_id(const struct registry *reg);
bool registry_has_guid(const struct registry *reg, struct uuid guid);
/* Returns true if weir wrote the last record of the registry's topic. */
bool registry_owns_topic(const struct registry *reg);
/* Tells the registry whether retention deletes the records of its topic. While that is so, the registry
 * writes no records. */
void registry_set_records_expire(struct registry *reg, bool expire);
/* Tells the registry whether the user of the next request is over its quota. Such a user's request may write
 * only if it is a deletion. */
void registry_set_over_quota(struct registry *reg, bool is_over_quota);

/* ---- the words and the JSON that records and the REST API share (words.c) ---- */

/* Returns the name of a compatibility level, or NULL if the level is unset or invalid. */
const char *compatibility_name(int level);
/* Returns the name of a registry mode, or NULL if the mode is unset or invalid. */
const char *registry_mode_name(int mode);
enum compatibility compatibility_by_name(struct slice name); /* Returns COMPAT_UNSET for an unknown name. */
enum registry_mode registry_mode_by_name(struct slice name); /* Returns MODE_UNSET for an unknown name. */
enum normalization normalization_of(const struct doc *d);
bool subject_has_context(struct slice name);
/* Returns why the name is invalid, or NULL if it is valid. */
const char *subject_name_problem(struct slice name);
/* Returns true if the request has a value for any of a subject's settings. A SET_CONFIG request without any
 * value deletes the subject's config. */
bool request_has_settings(const struct RegistryRequest *in);
/* Parses settings that are stored as JSON. Returns NULL if the text is empty, or isn't JSON. */
const struct doc *settings_parse_object(struct arena *a, struct slice text);
/* These concern the members of the body of PUT /config, other than the compatibility level and `normalize`.
 * setting_problem() returns NULL if the member is valid, or is no setting. Otherwise it returns the problem,
 * worded as the end of a sentence. */
bool setting_exists(struct slice name);
const char *setting_problem(struct arena *a, const struct doc *member);

/* references_read() reads a schema's references from a parsed JSON list, and references_parse() from the
 * list's text. The results are in the arena of `w`. After false, schema_why() has the reason. For a schema
 * without references, `list` is NULL or `text` is empty. */
bool references_read(struct schema_work *w, const struct doc *list, struct references *out);
bool references_parse(struct schema_work *w, struct slice text, struct references *out);
struct slice references_text(const struct references *all, struct arena *a);

/* Both functions write members of the JSON object that describes one version of a subject.
 * entry_write_place() writes subject, version and id. entry_write_schema() writes schemaType, references,
 * metadata, ruleSet and schema. */
void entry_write_place(struct json *j, const struct RegistryResponse_Entry *e);
void entry_write_schema(struct json *j, const struct RegistryResponse_Entry *e);
