/* Gives an error code in a response a message, if the broker knows more than the code says, and the
 * response's version has a field for a message.
 *
 * A handler may write the message itself. If the handler leaves the message empty, the encoder asks this
 * module. The module takes the first of these texts that exists, and adds the name of the refused topic,
 * group or other element:
 * 1. For an authorization error, the operation that authorize() has denied: "Topic authorization failed.
 *    User:eve lacks the right WRITE on the topic orders; …".
 * 2. The reason that request_explain() has noted for the error code.
 *
 * Any other error has no message. A client then shows its own text for the code, as it does with Kafka, and
 * applications match such texts. weir's tools show the code's sentence from base/err.h.
 *
 * Loop:    the request's loop.
 * Secrecy: a message has only names that the client has sent, or that stand beside the message in the
 *          response. So a client that names a topic by its id doesn't learn the topic's name. No message
 *          depends on whether a denied resource exists.
 * Memory:  nothing is allocated. After DETAILED_MESSAGES_MAX messages in one response, further errors get
 *          only a noted reason, without a name. The messages take at most a quarter of the memory that the request
 *          has left. Errors beyond that have only their code. */
#pragma once
#include "broker/request/request.h"

enum { DETAILED_MESSAGES_MAX = 1000, REASONS_MAX = 4 };

/* What a request has noted about its denials and errors, from which the response's error messages are made.
 * The struct begins zeroed. */
struct refusals {
    struct proto_explainer explainer;
    uint16_t denied[RES_USER + 1]; /* for each type of resource, a bit for each operation that was denied */
    enum acl_resource last_type;   /* the resource type of the latest denial */
    /* The resource name of the latest denial; null unless the name points into the request's frame. */
    struct slice last_name;
    struct {
        int16_t code;
        const char *why;
    } reasons[REASONS_MAX];
    int32_t n_messages;
    size_t bytes_left; /* bytes that further error messages may take; set at the first message */
};

void refusal_note_denial(const struct request *r, enum acl_operation op, enum acl_resource type,
                         struct slice name);
/* Returns the object that supplies the missing error messages of this request. Put it into
 * proto_cuts.explainer when the response, or a piece of the response, is encoded. */
struct proto_explainer *refusal_explainer(const struct request *r);
