#pragma once

#include "moldau/connect/transform.hpp"
#include "moldau/core/record.hpp"

namespace moldau::records {

/// The key or the value of a record of `__consumer_offsets`, which isn't null. A value has the key's fields too, so
/// that its row is complete. Errors: `invalid_record`, also for a kind of record that this release doesn't know.
[[nodiscard]] result<connect::typed_value> read_group_record(const record_view& record, bool is_key);

}  // namespace moldau::records
