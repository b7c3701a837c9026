#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "sql/query/read_context.hpp"
#include "sql/views/runner/definition.hpp"

/// A view's definition and progress in its state topic, as JSON with a format version. That version also covers the
/// keys of the other state.
namespace moldau::views {

/// The state topic's partition with the operators' state. Each transaction ends with the progress.
inline constexpr partition_id changelog_partition{1};
inline constexpr std::string_view definition_key = "definition";
inline constexpr std::string_view progress_key = "progress";

[[nodiscard]] std::string write_definition(const definition& from);
[[nodiscard]] std::string write_progress(const progress& from);
/// Errors of both: `unsupported_version` for the format of a later release, and `malformed`.
[[nodiscard]] result<definition> read_definition(std::string_view text,
                                                 const std::optional<schema::registry_client>& registry);
[[nodiscard]] result<progress> read_progress(std::string_view text);

struct stored_view {
  views::definition definition;
  views::progress progress;
  /// The view that an unfinished rebuild replaces. Its state and its result still exist.
  std::shared_ptr<const stored_view> previous = {};

  /// The view whose rows are in the topic.
  [[nodiscard]] const stored_view& published() const { return previous ? *previous : *this; }
};

/// The value of the definition's record. `previous` may be null.
[[nodiscard]] std::string write_definition_record(const definition& from, const stored_view* previous);

/// Reads the last commit; nothing if there is none. With `read_uncommitted` it waits for open transactions, as the
/// view's new owner must.
[[nodiscard]] result<std::optional<stored_view>> read_stored_view(sql::read_context& context, client::admin& admin,
                                                                  const std::string& view, client::isolation ends);

/// Returns whether the topic of the view's name has this view's records, and refuses one that has others. `apply` may
/// have created an empty one for it.
[[nodiscard]] result<bool> check_result_topic(client::admin& admin, const std::string& view,
                                              const std::optional<stored_view>& stored);

}  // namespace moldau::views
