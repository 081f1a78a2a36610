/* The schema registry's state, as a pure core of a coordinator (step/step.h). It stores texts, and never parses a schema: the broker that
 * serves the client does that in its pool. So a registration takes two requests:
 *
 *     REGISTER ──► the versions to compare with, and their fingerprint ──► the pool compares ──► REGISTER with that fingerprint
 *
 * If those versions have changed meanwhile, the second request gets the response of a first one.
 *
 * Memory: each version and setting is charged to the user who wrote it.
 * Always: 1. an id never means two schemas, also after a permanent deletion and compaction
 *         2. a version that another one refers to stays until that one has gone
 *         3. nothing is written after another registry's record, until an operator takes the topic over (records.c)
 *         4. every response waits until what it shows has committed
 *         5. no schema is registered whose GUID means another schema */
#pragma once
#include "broker/services/step/step.h"
#include "config/topic_config.h"
#include "proto/schema/Registry.h"
#include "schema/identity.h"

enum {
    SUBJECT_LEN_MAX = 500,
    SUBJECT_VERSIONS_MAX = 10000,
    REFERENCES_MAX = 1000,           /* of one schema; also of one response, with the indirect ones */
    REFERENCES_TEXT_MAX = 128 << 10, /* the coordinator parses them on its loop */
    SETTINGS_TEXT_MAX = 128 << 10,   /* the same */
    REGISTRY_RESPONSE_MAX = 8 << 20,
    VERSION_LATEST = -1
};

/* All these numbers are on the wire. The comments name the fields of the request. A version or id of 0 is none, and a null subject stands
 * for the whole registry. A response with HasMore is a page: ask again with NextSubject and NextSkip. */
enum registry_op {
    REGISTRY_LIST, /* Prefix, WithDeleted, LatestOnly, WithText: the versions of all subjects, in order */
    REGISTRY_LIST_VERSIONS,  /* Subject, WithDeleted */
    REGISTRY_LIST_REFERRERS, /* Subject, Version, WithDeleted: one version of each schema that refers to it */
    REGISTRY_GET_VERSION,    /* Subject, Version, WithDeleted, WithImports */
    REGISTRY_GET_ID, /* Id or Guid, WithDeleted, LatestOnly, WithText, WithImports: its versions. Only the first entry has the text */
    REGISTRY_GET_IMPORTS, /* References */
    REGISTRY_LOOK_UP, /* Subject, WithDeleted, and a schema: Type, Text, NormalizedText, Normalize, References, Extras */
    REGISTRY_CHECK,    /* Subject, Version, References, Extras: what a new schema has to be compatible with */
    REGISTRY_REGISTER, /* Subject, a schema, Fingerprint, LatestOnly; for an import also Id, Version and Guid */
    REGISTRY_DELETE,   /* Subject, Version, Permanent */
    REGISTRY_GET_CONFIG, /* Subject, WithDefaults */
    REGISTRY_SET_CONFIG, /* Subject, Level, Normalize, Settings (a null removes one); none: it is deleted, and the response has the old values */
    REGISTRY_GET_MODE,   /* Subject, WithDefaults */
    REGISTRY_SET_MODE,   /* Subject, Mode, Force; no mode: it is deleted, likewise */
    REGISTRY_TAKE_OVER,
    REGISTRY_LIST_IDS, /* Subject: the Ids and Guids of its live versions, if it has any */
    REGISTRY_FIND_BY_METADATA, /* Subject, Extras, WithDeleted, WithImports: the newest version that has these properties */
    REGISTRY_OPS
};

enum entry_role {
    ENTRY_RESULT = 1,
    ENTRY_IMPORT = 2,    /* another entry or the request refers to it. It follows its own imports */
    ENTRY_TO_CHECK = 4,  /* the request's schema must be compatible with it, at the response's Level */
    ENTRY_MAY_EQUAL = 8, /* it may be the request's schema, although the texts differ: see schema_is_same() */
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

/* Confluent's error_code. Its first three digits are the HTTP status. */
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
bool registry_owns_topic(const struct registry *reg);                /* its last record is weir's */
void registry_set_records_expire(struct registry *reg, bool expire); /* if they do, it writes none */
/* If the user of the next request is, only its deletions may write. */
void registry_set_over_quota(struct registry *reg, bool is_over_quota);

/* ---- the words and the JSON that records and the REST API share (words.c) ---- */

const char *compatibility_name(int level);                   /* NULL: it is unset, or invalid */
const char *registry_mode_name(int mode);                    /* the same */
enum compatibility compatibility_by_name(struct slice name); /* unset: there is no such name */
enum registry_mode registry_mode_by_name(struct slice name); /* the same */
enum normalization normalization_of(const struct doc *d);
bool subject_has_context(struct slice name);
const char *subject_name_problem(struct slice name);         /* NULL: it is valid */
bool request_has_settings(const struct RegistryRequest *in); /* if not, SET_CONFIG deletes them */
/* NULL: it is empty, or no JSON */
const struct doc *settings_parse_object(struct arena *a, struct slice text);
/* For a member of PUT /config besides the level and `normalize`. Returns the end of a sentence, or NULL if the member is valid. */
const char *setting_problem(struct arena *a, const struct doc *member);

/* The results lie in the arena of `w`. False: see schema_why(). Without references, the document is NULL and the text is empty. */
bool references_read(struct schema_work *w, const struct doc *list, struct references *out);
bool references_parse(struct schema_work *w, struct slice text, struct references *out);
struct slice references_text(const struct references *all, struct arena *a);

/* These write members of an object: subject, version and id; schemaType, references, metadata, ruleSet and schema. */
void entry_write_place(struct json *j, const struct RegistryResponse_Entry *e);
void entry_write_schema(struct json *j, const struct RegistryResponse_Entry *e);
