#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "sql/views/runner/stored_view.hpp"
#include "sql/views/state_transfer.hpp"

/// Decides whether a view is built again, and refuses a rebuild that would do harm. `CREATE`, `apply` and the worker
/// all use these functions.
namespace moldau::views {

inline constexpr const char* revision_property = "view.revision";
inline constexpr const char* discard_property = "view.discard.history";
inline constexpr const char* discard_columns_property = "view.discard.column.history";

/// The part of a connector's configuration that can cause a rebuild.
struct view_request {
  std::string name;
  view_query query;
  std::int64_t revision = 0;
  /// The `created_ms` of the definition whose history the user gives up. So that consent holds for one rebuild of one
  /// view, however long it stays in a file.
  std::int64_t discarded_ms = 0;
  /// The same, but only for the history of the columns that the new query adds or removes.
  std::int64_t discarded_columns_ms = 0;
  /// Whether the worker asks for the build, because a value needs wider types.
  bool widens_types = false;
  /// The input views that have written all of their rows anew. Their earlier rows are no loss.
  std::set<std::string> replaced_inputs = {};
};

enum class start_kind : std::uint8_t {
  keep,
  /// Abandons an unfinished rebuild, and goes on with `stored_view::previous`.
  go_back,
  build,
};

[[nodiscard]] result<start_kind> choose_start(client::admin& admin, const std::optional<stored_view>& stored,
                                              const view_request& request);

/// As `define_view`, for a query that replaces `before`, which may have another query. An input whose records have all
/// expired keeps its columns, and a column of numbers stays one although some of them are in quotes.
[[nodiscard]] result<definition> define_replacement(sql::read_options options, client::admin& admin,
                                                    const view_query& query, std::int64_t now_ms,
                                                    const std::stop_token& stop, const definition& before);

/// If the query is the stored one in another spelling, it gets the stored spelling.
[[nodiscard]] result<void> keep_stored_spelling(client::admin& admin, const std::optional<stored_view>& stored,
                                                view_query& query);

/// The reason why a rebuild at this time can't compute again what `before` has counted; empty if it can.
[[nodiscard]] result<std::string> find_loss(sql::read_context& context, client::admin& admin, const stored_view& before,
                                            std::int64_t now_ms, const std::set<std::string>& ignored = {});
[[nodiscard]] bool accepts_loss(const stored_view& stored, const view_request& request);
/// Begins with "To", and tells how to accept a loss.
[[nodiscard]] std::string explain_discarding(const stored_view& of);

/// Nothing if `after` can't start from the state of `before`, or an input has lost records that `before` hasn't read.
[[nodiscard]] std::optional<state_transfer> find_transfer(const stored_view& before, const definition& after);

struct checked_build {
  /// Whether the view's topic has records.
  bool has_records = false;
  /// Set if the new definition starts from the earlier state, because the inputs lack its history.
  std::optional<state_transfer> transfer = {};
  /// For a view without a key: whether it keeps its records, and goes on after them. Otherwise they are deleted.
  bool resumes = false;
};

/// Refuses another's topic, another key, a cycle of views, and a loss that the request doesn't accept. Errors:
/// `invalid_request`, with the remedy.
[[nodiscard]] result<checked_build> check_build(sql::read_context& context, client::admin& admin,
                                                const std::optional<stored_view>& stored, const view_request& request,
                                                const definition& planned);

/// Refuses a dead letter topic that is a view's. `topic` may be empty.
[[nodiscard]] result<void> check_dead_letter_topic(client::admin& admin, const std::string& topic);

}  // namespace moldau::views
