#include "sql/sink/copy_warnings.hpp"

#include <cstddef>

#include "core/values/unlikely_times.hpp"

namespace moldau::connectors::sql {

void copy_warnings::check_columns(const record_layout& layout, const row_statement& statement) {
  if (layout.is_resent() && statement.text.empty() &&
      reported_.insert("resent rows of " + statement.table.full()).second) {
    note_.warn(
        "resent rows of " + statement.table.full(),
        "The source has sent its rows again after a migration. The sink leaves them out, because it would insert "
        "them twice, so the earlier rows of " +
            statement.table.full() +
            " may differ from the source's. It updates them if the "
            "table has the source's key, and the sink has pk.mode=record_key");
  }
}

void copy_warnings::check_times(const record_layout& layout, const connect::record& one, const sink_options& options) {
  if (options.timestamp_fields.empty()) return;
  for (std::size_t i = 0; i < layout.fields().size(); ++i) {
    const layout_field& field = layout.fields()[i];
    const connect::value number = field.is_timestamp ? layout.value_of(one, options, i) : connect::value();
    if (number.kind() != connect::value_kind::int64 || number.integer() <= 0 || is_infinite(number.integer())) continue;
    const std::string doubt = values::describe_unlikely_time(number.integer(), options.timestamp_unit_ns, field.name);
    if (doubt.empty() || !reported_.insert("unit of " + field.name).second) continue;
    note_.warn("unit of " + field.name,
               "The " + doubt +
                   ". Set timestamp.precision.mode to its unit: seconds, milliseconds, microseconds or nanoseconds");
  }
}

}  // namespace moldau::connectors::sql
