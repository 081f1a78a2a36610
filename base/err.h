/* The list of all errors. Each row has a name, Kafka's error code, and a text. Failures of files, networks
 * and clients are returned as an `enum err`, which no caller may ignore. A bug in this program is no such
 * error, and stops the process with ASSERT (check.h).
 *
 * The first rows are weir's own errors, for files, sockets and formats. If such an error is sent to a client,
 * the client gets the Kafka code in the error's row. The rows from UNKNOWN_SERVER_ERROR on are Kafka's
 * errors, with Kafka's names. */
#pragma once
#include <stdint.h>

/* clang-format off */
#define ERR_MAP(X)                                                                                    \
    X(OK,                                       0, "ok")                                               \
    X(NOENT,                                   -1, "no such file")                                     \
    X(EXISTS,                                  -1, "exists already")                                   \
    X(ACCESS,                                  -1, "permission denied")                                \
    X(FULL,                                    56, "no space left on the device")                      \
    X(FILES,                                   56, "too many open files")                              \
    X(READ_ONLY,                               56, "the file system is read-only")                     \
    X(IO,                                      56, "input or output error")                            \
    X(UNSUITABLE,                              56, "unsuitable name, size or type of file")            \
    X(BUSY,                                    -1, "in use elsewhere")                                 \
    X(LENT,                                    56, "the log is being loaded, truncated or repaired")   \
    X(PENDING,                                 -1, "not finished yet")                                 \
    X(TOO_SLOW,                                -1, "takes too long for a serving loop")                \
    X(COLD,                                    -1, "not in memory")                                    \
    X(REMOTE,                                  56, "not downloaded from the bucket yet")               \
    X(EOF,                                     -1, "ended")                                            \
    X(RESET,                                   -1, "connection reset")                                 \
    X(REFUSED,                                 -1, "connection refused")                               \
    X(TIMEOUT,                                  7, "timed out")                                        \
    X(CANCELED,                                -1, "closed before it finished")                        \
    X(TLS,                                     -1, "no secure connection could be made")               \
    X(NOMEM,                                   -1, "exceeds its memory limit")                         \
    X(TRUNCATED,                               42, "ends before it is complete")                       \
    X(MALFORMED,                               42, "does not follow the format")                       \
    X(UNKNOWN_SERVER_ERROR,                    -1, "unexpected server error")                          \
    X(OFFSET_OUT_OF_RANGE,                      1, "the offset is outside the log's range")            \
    X(CORRUPT_MESSAGE,                          2, "checksum, length or format of the data is wrong")  \
    X(UNKNOWN_TOPIC_OR_PARTITION,               3, "no such topic or partition here")                  \
    X(INVALID_FETCH_SIZE,                       4, "the fetch size is invalid")                        \
    X(LEADER_NOT_AVAILABLE,                     5, "the partition has no leader at the moment")        \
    X(NOT_LEADER_OR_FOLLOWER,                   6, "this node is not the leader or a follower")        \
    X(REQUEST_TIMED_OUT,                        7, "the request timed out")                            \
    X(BROKER_NOT_AVAILABLE,                     8, "broker not available")                             \
    X(REPLICA_NOT_AVAILABLE,                    9, "replica not available")                            \
    X(MESSAGE_TOO_LARGE,                       10, "the batch is larger than the limit")               \
    X(STALE_CONTROLLER_EPOCH,                  11, "stale controller epoch")                           \
    X(OFFSET_METADATA_TOO_LARGE,               12, "offset metadata too large")                        \
    X(NETWORK_EXCEPTION,                       13, "network exception")                                \
    X(COORDINATOR_LOAD_IN_PROGRESS,            14, "the coordinator is loading or busy; try again")    \
    X(COORDINATOR_NOT_AVAILABLE,               15, "the coordinator lacks a leader, replicas or room") \
    X(NOT_COORDINATOR,                         16, "this broker is not the coordinator")               \
    X(INVALID_TOPIC_EXCEPTION,                 17, "the topic's name is not allowed here")             \
    X(RECORD_LIST_TOO_LARGE,                   18, "the batches are larger than a segment")            \
    X(NOT_ENOUGH_REPLICAS,                     19, "too few replicas are in sync to accept records")   \
    X(NOT_ENOUGH_REPLICAS_AFTER_APPEND,        20, "written, but too few replicas are in sync")        \
    X(INVALID_REQUIRED_ACKS,                   21, "acks must be 0, 1 or all")                         \
    X(ILLEGAL_GENERATION,                      22, "illegal generation")                               \
    X(INCONSISTENT_GROUP_PROTOCOL,             23, "inconsistent group protocol")                      \
    X(INVALID_GROUP_ID,                        24, "the group's id is empty or too long")              \
    X(UNKNOWN_MEMBER_ID,                       25, "the group has no such member")                     \
    X(INVALID_SESSION_TIMEOUT,                 26, "invalid session timeout")                          \
    X(REBALANCE_IN_PROGRESS,                   27, "rebalance in progress")                            \
    X(INVALID_COMMIT_OFFSET_SIZE,              28, "invalid commit offset size")                       \
    X(TOPIC_AUTHORIZATION_FAILED,              29, "topic authorization failed")                       \
    X(GROUP_AUTHORIZATION_FAILED,              30, "group authorization failed")                       \
    X(CLUSTER_AUTHORIZATION_FAILED,            31, "cluster authorization failed")                     \
    X(INVALID_TIMESTAMP,                       32, "invalid timestamp")                                \
    X(UNSUPPORTED_SASL_MECHANISM,              33, "unsupported sasl mechanism")                       \
    X(ILLEGAL_SASL_STATE,                      34, "illegal sasl state")                               \
    X(UNSUPPORTED_VERSION,                     35, "that version is not supported")                    \
    X(TOPIC_ALREADY_EXISTS,                    36, "topic already exists")                             \
    X(INVALID_PARTITIONS,                      37, "invalid partitions")                               \
    X(INVALID_REPLICATION_FACTOR,              38, "invalid replication factor")                       \
    X(INVALID_REPLICA_ASSIGNMENT,              39, "invalid replica assignment")                       \
    X(INVALID_CONFIG,                          40, "invalid config")                                   \
    X(NOT_CONTROLLER,                          41, "this node is not the active controller")           \
    X(INVALID_REQUEST,                         42, "the request is invalid")                           \
    X(UNSUPPORTED_FOR_MESSAGE_FORMAT,          43, "unsupported for message format")                   \
    X(POLICY_VIOLATION,                        44, "policy violation")                                 \
    X(OUT_OF_ORDER_SEQUENCE_NUMBER,            45, "the batch is not the producer's next one")         \
    X(DUPLICATE_SEQUENCE_NUMBER,               46, "duplicate sequence number")                        \
    X(INVALID_PRODUCER_EPOCH,                  47, "the producer's epoch is not its current one")      \
    X(INVALID_TXN_STATE,                       48, "invalid txn state")                                \
    X(INVALID_PRODUCER_ID_MAPPING,             49, "the producer is not that of the transactional id") \
    X(INVALID_TRANSACTION_TIMEOUT,             50, "invalid transaction timeout")                      \
    X(CONCURRENT_TRANSACTIONS,                 51, "the previous transaction is still ending")         \
    X(TRANSACTION_COORDINATOR_FENCED,          52, "transaction coordinator fenced")                   \
    X(TRANSACTIONAL_ID_AUTHORIZATION_FAILED,   53, "transactional id authorization failed")            \
    X(SECURITY_DISABLED,                       54, "security disabled")                                \
    X(OPERATION_NOT_ATTEMPTED,                 55, "operation not attempted")                          \
    X(KAFKA_STORAGE_ERROR,                     56, "the log directory of the replica has failed")      \
    X(LOG_DIR_NOT_FOUND,                       57, "log dir not found")                                \
    X(SASL_AUTHENTICATION_FAILED,              58, "sasl authentication failed")                       \
    X(UNKNOWN_PRODUCER_ID,                     59, "unknown producer id")                              \
    X(REASSIGNMENT_IN_PROGRESS,                60, "reassignment in progress")                         \
    X(DELEGATION_TOKEN_AUTH_DISABLED,          61, "delegation token auth disabled")                   \
    X(DELEGATION_TOKEN_NOT_FOUND,              62, "delegation token not found")                       \
    X(DELEGATION_TOKEN_OWNER_MISMATCH,         63, "delegation token owner mismatch")                  \
    X(DELEGATION_TOKEN_REQUEST_NOT_ALLOWED,    64, "delegation token request not allowed")             \
    X(DELEGATION_TOKEN_AUTHORIZATION_FAILED,   65, "delegation token authorization failed")            \
    X(DELEGATION_TOKEN_EXPIRED,                66, "delegation token expired")                         \
    X(INVALID_PRINCIPAL_TYPE,                  67, "invalid principal type")                           \
    X(NON_EMPTY_GROUP,                         68, "the group has members; stop them first")           \
    X(GROUP_ID_NOT_FOUND,                      69, "there is no such group")                           \
    X(FETCH_SESSION_ID_NOT_FOUND,              70, "fetch session id not found")                       \
    X(INVALID_FETCH_SESSION_EPOCH,             71, "invalid fetch session epoch")                      \
    X(LISTENER_NOT_FOUND,                      72, "listener not found")                               \
    X(TOPIC_DELETION_DISABLED,                 73, "delete.topic.enable is false")                     \
    X(FENCED_LEADER_EPOCH,                     74, "fenced leader epoch")                              \
    X(UNKNOWN_LEADER_EPOCH,                    75, "unknown leader epoch")                             \
    X(UNSUPPORTED_COMPRESSION_TYPE,            76, "unsupported compression type")                     \
    X(STALE_BROKER_EPOCH,                      77, "stale broker epoch")                               \
    X(OFFSET_NOT_AVAILABLE,                    78, "offset not available")                             \
    X(MEMBER_ID_REQUIRED,                      79, "member id required")                               \
    X(PREFERRED_LEADER_NOT_AVAILABLE,          80, "the preferred replica can't lead at the moment")   \
    X(GROUP_MAX_SIZE_REACHED,                  81, "the group has too many members or topics")         \
    X(FENCED_INSTANCE_ID,                      82, "fenced instance id")                               \
    X(ELIGIBLE_LEADERS_NOT_AVAILABLE,          83, "no replica can lead at the moment")                \
    X(ELECTION_NOT_NEEDED,                     84, "the partition already has such a leader")          \
    X(NO_REASSIGNMENT_IN_PROGRESS,             85, "no reassignment in progress")                      \
    X(GROUP_SUBSCRIBED_TO_TOPIC,               86, "group subscribed to topic")                        \
    X(INVALID_RECORD,                          87, "invalid record")                                   \
    X(UNSTABLE_OFFSET_COMMIT,                  88, "unstable offset commit")                           \
    X(THROTTLING_QUOTA_EXCEEDED,               89, "throttling quota exceeded")                        \
    X(PRODUCER_FENCED,                         90, "producer fenced")                                  \
    X(RESOURCE_NOT_FOUND,                      91, "resource not found")                               \
    X(DUPLICATE_RESOURCE,                      92, "duplicate resource")                               \
    X(UNACCEPTABLE_CREDENTIAL,                 93, "unacceptable credential")                          \
    X(INCONSISTENT_VOTER_SET,                  94, "inconsistent voter set")                           \
    X(INVALID_UPDATE_VERSION,                  95, "invalid update version")                           \
    X(FEATURE_UPDATE_FAILED,                   96, "feature update failed")                            \
    X(PRINCIPAL_DESERIALIZATION_FAILURE,       97, "principal deserialization failure")                \
    X(SNAPSHOT_NOT_FOUND,                      98, "snapshot not found")                               \
    X(POSITION_OUT_OF_RANGE,                   99, "position out of range")                            \
    X(UNKNOWN_TOPIC_ID,                       100, "no topic has this id")                             \
    X(DUPLICATE_BROKER_REGISTRATION,          101, "duplicate broker registration")                    \
    X(BROKER_ID_NOT_REGISTERED,               102, "broker id not registered")                         \
    X(INCONSISTENT_TOPIC_ID,                  103, "inconsistent topic id")                            \
    X(INCONSISTENT_CLUSTER_ID,                104, "the cluster id is that of another cluster")        \
    X(TRANSACTIONAL_ID_NOT_FOUND,             105, "transactional id not found")                       \
    X(FETCH_SESSION_TOPIC_ID_ERROR,           106, "fetch session topic id error")                     \
    X(INELIGIBLE_REPLICA,                     107, "ineligible replica")                               \
    X(NEW_LEADER_ELECTED,                     108, "new leader elected")                               \
    X(OFFSET_MOVED_TO_TIERED_STORAGE,         109, "offset moved to tiered storage")                   \
    X(FENCED_MEMBER_EPOCH,                    110, "fenced member epoch")                              \
    X(UNRELEASED_INSTANCE_ID,                 111, "unreleased instance id")                           \
    X(UNSUPPORTED_ASSIGNOR,                   112, "unsupported assignor")                             \
    X(STALE_MEMBER_EPOCH,                     113, "stale member epoch")                               \
    X(MISMATCHED_ENDPOINT_TYPE,               114, "mismatched endpoint type")                         \
    X(UNSUPPORTED_ENDPOINT_TYPE,              115, "unsupported endpoint type")                        \
    X(UNKNOWN_CONTROLLER_ID,                  116, "unknown controller id")                            \
    X(UNKNOWN_SUBSCRIPTION_ID,                117, "unknown subscription id")                          \
    X(TELEMETRY_TOO_LARGE,                    118, "telemetry too large")                              \
    X(INVALID_REGISTRATION,                   119, "invalid registration")                             \
    X(TRANSACTION_ABORTABLE,                  120, "transaction abortable")                            \
    X(INVALID_RECORD_STATE,                   121, "the member does not hold these records")           \
    X(SHARE_SESSION_NOT_FOUND,                122, "the member has no share session on this broker")   \
    X(INVALID_SHARE_SESSION_EPOCH,            123, "the share session expects another epoch")          \
    X(FENCED_STATE_EPOCH,                     124, "the share partition has a newer state epoch")      \
    X(INVALID_VOTER_KEY,                      125, "invalid voter key")                                \
    X(DUPLICATE_VOTER,                        126, "duplicate voter")                                  \
    X(VOTER_NOT_FOUND,                        127, "voter not found")                                  \
    X(INVALID_REGULAR_EXPRESSION,             128, "invalid regular expression")                       \
    X(REBOOTSTRAP_REQUIRED,                   129, "rebootstrap required")                             \
    X(STREAMS_INVALID_TOPOLOGY,               130, "streams invalid topology")                         \
    X(STREAMS_INVALID_TOPOLOGY_EPOCH,         131, "streams invalid topology epoch")                   \
    X(STREAMS_TOPOLOGY_FENCED,                132, "streams topology fenced")                          \
    X(SHARE_SESSION_LIMIT_REACHED,            133, "the broker has no room for this share session")    \
    X(GROUP_DELETION_FAILED,                  134, "group deletion failed")                            \
    X(STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED, 135, "streams topology description update failed")   \
    X(CONTROLLER_ID_NOT_REGISTERED,           136, "controller id not registered")

/* The compiler warns about code that ignores a returned error. Where ignoring one is right, cast the call to
 * void. */
enum [[nodiscard]] err {
#define ERR_ENUM(name, wire, text) E_##name,
    ERR_MAP(ERR_ENUM)
#undef ERR_ENUM
    ERR_COUNT
};
/* clang-format on */

int16_t err_wire(enum err err); /* Returns the Kafka error code that a client gets for `err`. */
/* Returns the error for a Kafka error code, or E_UNKNOWN_SERVER_ERROR if the code is unknown. */
enum err err_of_wire(int16_t wire);
const char *err_name(enum err err); /* Returns the error's name, such as "NOT_CONTROLLER". */
/* Returns the name of a Kafka error code. The name of 0 is "NONE". */
const char *err_wire_name(int16_t wire);
/* Returns a description of the error, without a full stop, for use within a message. */
const char *err_text(enum err err);

/* Returns true if `err` is one of weir's own errors, which Kafka's protocol doesn't have. */
static inline bool err_is_own(enum err err)
{
    return err > E_OK && err < E_UNKNOWN_SERVER_ERROR;
}

/* Returns true if the error of a file operation means that the whole disk has failed, and not only that file.
 * A full disk doesn't count as failed. */
static inline bool err_of_device(enum err err)
{
    return err == E_IO || err == E_READ_ONLY;
}

/* Returns true if the error means that data could be read but is invalid. Then only that data is lost. E_IO
 * is no such error, because it means that the disk fails. */
static inline bool err_damaged(enum err err)
{
    return err == E_CORRUPT_MESSAGE || err == E_TRUNCATED || err == E_MALFORMED || err == E_INVALID_RECORD ||
           err == E_UNSUPPORTED_FOR_MESSAGE_FORMAT;
}
