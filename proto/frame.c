/* Encodes and decodes requests and responses with their headers, and stored records with their types and
 * versions. */
#include "proto/bigend.h"
#include "proto/field.h"
#include "proto/schema/RequestHeader.h"
#include "proto/schema/ResponseHeader.h"

/* A request's header may have this many elements: enough for the longest client id, and for tagged fields. */
enum { HEADER_ELEMENTS_MAX = 1000 };

static int request_header_version(const struct proto_api *api, int version)
{
    return version >= api->flexible_from ? 2 : 1;
}

/* A client sends ApiVersions before it knows the broker's versions, so the response always uses header
 * version 0. */
static int response_header_version(const struct proto_api *api, int version)
{
    return version >= api->flexible_from && api->key != API_ApiVersions ? 1 : 0;
}

enum err proto_request_header(struct slice frame, struct proto_request *out)
{
    struct RequestHeader h;
    size_t used;

    *out = (struct proto_request){.key = -1};
    if (frame.len < 4)
        return E_TRUNCATED;
    out->key = (int16_t)get_be16(frame.p);
    out->version = (int16_t)get_be16(frame.p + 2);
    out->api = proto_api(out->key);
    if (!out->api)
        return E_INVALID_REQUEST;

    const enum err err =
        proto_decode_from_client(&RequestHeader_type, request_header_version(out->api, out->version), frame,
                                 NULL, HEADER_ELEMENTS_MAX, &h, &used);

    if (err)
        return err;
    out->correlation_id = h.correlation_id;
    out->client_id = h.client_id;
    out->body = slice_of(frame.p + used, frame.len - used);
    return proto_in(out->api->request->versions, out->version) ? E_OK : E_UNSUPPORTED_VERSION;
}

enum err proto_request_body(const struct proto_request *r, struct arena *a, void *msg)
{
    size_t used;

    return proto_decode_from_client(r->api->request, r->version, r->body, a,
                                    r->elements_max ? r->elements_max : INT64_MAX, msg, &used);
}

/* Fills in the length prefix of the frame that begins at `begin`. The length includes the frame's cuts, which
 * are what `cuts` has gained since it had `cut_before` bytes. After an error, `err` included, removes the
 * frame from `out`. */
static enum err frame_end(struct bytes *out, size_t begin, struct proto_cuts *cuts, size_t cut_before,
                          enum err err)
{
    size_t len = out->len - begin - 4 + (cuts ? cuts->len - cut_before : 0);

    if (!err && len > INT32_MAX)
        err = E_MESSAGE_TOO_LARGE;
    if (err) {
        out->len = begin;
        return err;
    }
    put_be32(out->p + begin, (uint32_t)len);
    return E_OK;
}

enum err proto_request_frame(const struct proto_api *api, int version, int32_t correlation_id,
                             struct slice client_id, const void *msg, struct bytes *out,
                             struct proto_cuts *cuts)
{
    struct RequestHeader h = {
        .request_api_key = api->key,
        .request_api_version = (int16_t)version,
        .correlation_id = correlation_id,
        .client_id = client_id,
    };
    const size_t begin = out->len;
    const size_t cut_before = cuts ? cuts->len : 0;
    enum err err;

    (void)bytes_more(out, 4);
    err = proto_encode(&RequestHeader_type, request_header_version(api, version), &h, out, NULL);
    if (!err)
        err = proto_encode(api->request, version, msg, out, cuts);
    return frame_end(out, begin, cuts, cut_before, err);
}

enum err proto_response_frame(const struct proto_api *api, int version, int32_t correlation_id,
                              const void *msg, struct bytes *out, struct proto_cuts *cuts)
{
    struct ResponseHeader h = {.correlation_id = correlation_id};
    const size_t begin = out->len;
    const size_t cut_before = cuts ? cuts->len : 0;
    enum err err;

    (void)bytes_more(out, 4);
    err = proto_encode(&ResponseHeader_type, response_header_version(api, version), &h, out, NULL);
    if (!err)
        err = proto_encode(api->response, version, msg, out, cuts);
    return frame_end(out, begin, cuts, cut_before, err);
}

enum err proto_response_header(struct slice frame, int32_t *correlation_id)
{
    if (frame.len < 4)
        return E_TRUNCATED;
    *correlation_id = (int32_t)get_be32(frame.p);
    return E_OK;
}

enum err proto_response_body(const struct proto_api *api, int version, struct slice frame, struct arena *a,
                             void *msg)
{
    struct ResponseHeader h;
    size_t used;
    enum err err = proto_decode_prefix(&ResponseHeader_type, response_header_version(api, version), frame,
                                       NULL, &h, &used);

    if (err)
        return err;
    return proto_decode(api->response, version, slice_of(frame.p + used, frame.len - used), a, msg);
}

/* Appends a stored record's key or value, behind its int16 prefix: the record's type or the value's
 * version. */
static enum err write_with_prefix(const struct proto_type *t, int16_t prefix, int version, const void *msg,
                                  struct bytes *out)
{
    size_t begin = out->len;
    enum err err;

    put_be16(bytes_more(out, 2), (uint16_t)prefix);
    err = proto_encode(t, version, msg, out, NULL);
    if (err)
        out->len = begin;
    return err;
}

enum err proto_record_key_write(const struct proto_record *r, const void *key, struct bytes *out)
{
    return write_with_prefix(r->key, r->type, 0, key, out);
}

enum err proto_record_value_write(const struct proto_record *r, int version, const void *value,
                                  struct bytes *out)
{
    return write_with_prefix(r->value, (int16_t)version, version, value, out);
}

enum err proto_record_type(struct slice topic, struct slice key, const struct proto_record **out)
{
    *out = NULL;
    if (key.len < 2)
        return E_TRUNCATED;
    *out = proto_record_find(topic, (int16_t)get_be16(key.p));
    return *out ? E_OK : E_UNSUPPORTED_VERSION;
}

/* weir 0.1.0 stored the strings of clients without repairing them, and no upgrade rewrites those records. */
static enum err read_after_prefix(const struct proto_type *t, int version, struct slice in, struct arena *a,
                                  void *out)
{
    size_t used;
    enum err err =
        proto_decode_from_client(t, version, slice_of(in.p + 2, in.len - 2), a, INT64_MAX, out, &used);

    return !err && used != in.len - 2 ? E_MALFORMED : err;
}

enum err proto_record_key_read(const struct proto_record *r, struct slice key, struct arena *a, void *out)
{
    if (key.len < 2)
        return E_TRUNCATED;
    return read_after_prefix(r->key, 0, key, a, out);
}

enum err proto_record_value_read(const struct proto_record *r, struct slice value, struct arena *a, void *out)
{
    if (value.len < 2)
        return E_TRUNCATED;
    return read_after_prefix(r->value, (int16_t)get_be16(value.p), value, a, out);
}
