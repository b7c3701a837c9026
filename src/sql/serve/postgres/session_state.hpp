#pragma once

#include <optional>
#include <span>
#include <string>

#include "sql/serve/postgres/settings.hpp"
#include "sql/serve/query/tokens.hpp"

namespace moldau::serve::postgres {

/// Runs the statements about the session itself, which DuckDB doesn't know: transactions and variables. A transaction
/// changes nothing but variables, and each of its queries sees the latest commit, as with `READ COMMITTED`.
class session_state {
 public:
  struct reply {
    std::string tag;
    /// For `SHOW`: the name and the value.
    std::optional<std::pair<std::string, std::string>> row = {};
    /// For `DEALLOCATE`: the name, or an empty one for all.
    std::optional<std::string> deallocated = {};
    bool closes_portals = false;
  };

  session_state(settings initial, std::string user)
      : initial_(initial), current_(std::move(initial)), user_(std::move(user)) {}

  /// `tokens` isn't empty.
  [[nodiscard]] static bool is_command(std::span<const token> tokens);
  /// The column's name, if the command is a `SHOW`.
  [[nodiscard]] static std::optional<std::string> find_shown_name(std::span<const token> tokens);
  [[nodiscard]] outcome<reply> run(std::span<const token> tokens);

  /// Replaces `current_setting('name')`, `current_user` and their like by constants.
  [[nodiscard]] std::string fill_in_variables(std::string_view text, std::span<const token> tokens) const;

  /// After an error, a transaction takes only its end.
  void note_error() { status_ = status_ == 'I' ? 'I' : 'E'; }
  /// As in ReadyForQuery.
  [[nodiscard]] char status() const { return status_; }
  [[nodiscard]] const settings& variables() const { return current_; }

 private:
  [[nodiscard]] outcome<reply> end_transaction(std::span<const token> tokens);
  [[nodiscard]] outcome<reply> set_variable(std::span<const token> tokens);
  [[nodiscard]] outcome<void> assign(const std::string& name, std::optional<std::string> value, bool is_local);

  const settings initial_;
  settings current_;
  /// Within a transaction: the variables after a rollback, and after a commit.
  std::optional<std::pair<settings, settings>> endings_;
  const std::string user_;

  char status_ = 'I';
};

inline const failure aborted_transaction{
    "25P02", "current transaction is aborted, commands ignored until end of transaction block"};

}  // namespace moldau::serve::postgres
