#include "broker/net/jaas_file.h"
#include "broker/config/config.h"
#include "broker/config/key_file.h"

struct jaas_file jaas_file_read(struct io *io, const char *java_options, struct arena *a)
{
    struct jaas_file file = {.path = jaas_file_path(java_options, a), .java_options = java_options};
    struct bytes text;

    if (!file.path)
        return file;
    bytes_init(&text, io_heap(io));
    file.err = config_read_key_file(io, file.path, &text);
    if (!file.err)
        file.text = text.len ? arena_str(a, bytes_slice(&text)) : "";
    bytes_drop(&text);
    return file;
}
