#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/client/admin.hpp"
#include "sql/topic_table.hpp"

/// The topic of a materialized view as a table. docs/internals/views-runner.md describes the view's topics.
namespace moldau::sql {

[[nodiscard]] inline std::string view_state_topic(std::string_view view) {
  return "_moldau-view-" + std::string(view) + "-state";
}
/// The state topic's partition whose last record is the view's definition. That record has the view's header too.
inline constexpr partition_id view_definition_partition{0};
/// The definition has this header until the view has read the records that existed at its creation.
inline constexpr std::string_view view_loading_header = "moldau.loading";

/// Keeps the record's header in the layout if the view of that topic has written it.
void note_view_header(const record_view& record, std::string_view topic, topic_layout& to);

/// The view's current rows, with only its own columns. Other topics stay as they are.
[[nodiscard]] result<topic_table::definition> resolve_view(topic_table::definition topic, client::admin& admin,
                                                           bool has_record_column);

}  // namespace moldau::sql
