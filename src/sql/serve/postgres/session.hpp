#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sql/serve/data_source.hpp"
#include "sql/serve/postgres/lookup.hpp"
#include "sql/serve/postgres/query_use.hpp"
#include "sql/serve/postgres/session_state.hpp"

namespace moldau::serve::postgres {

/// A connection's simple and extended queries, after its login. It does no I/O: messages go in, and bytes come out.
class session {
 public:
  /// `flush` sends and clears `output`, and returns false if the connection has ended. It is called within large
  /// results.
  session(data_source& source, session_state state, std::string& output, std::function<rt::task<bool>()> flush)
      : source_(source), state_(std::move(state)), out_(output), flush_(std::move(flush)) {}

  /// Returns false if the connection must end.
  [[nodiscard]] rt::task<bool> handle(message next);
  /// Ends the running statement, if there is one.
  void cancel() { running_.request_stop(); }

 private:
  static constexpr std::size_t portals_max = 64;
  static constexpr std::size_t flush_bytes = std::size_t{64} << 10U;

  struct statement {
    /// Of `DECLARE` and `COPY`, only the query stays.
    std::string text;
    query_use use;
    std::vector<token> tokens;
    bool is_command = false;
    /// Whether `lookup` has its plan.
    bool may_be_lookup = false;
    lookup_plan lookup;
    /// 0 while a type is open.
    std::vector<std::uint32_t> parameter_types;
    /// The result's types, once the client has been told them.
    std::optional<std::vector<std::uint32_t>> described;

    /// Parses `text`.
    [[nodiscard]] outcome<void> parse();
    /// An estimate of its memory.
    [[nodiscard]] std::size_t size_bytes() const {
      return sizeof *this + text.size() + (tokens.size() * sizeof(token)) + (parameter_types.size() * 4);
    }
  };

  struct portal {
    /// Null for a portal that doesn't exist.
    std::shared_ptr<statement> of;
    /// In text form.
    std::vector<std::optional<std::string>> arguments;
    std::vector<bool> binary_columns;

    bool has_run = false;
    /// The result of a query or of `SHOW`, or else the copy and the rows of a lookup.
    std::shared_ptr<const query_answer> answer;
    std::shared_ptr<const table_copy> copy;
    sql::row_batch found;
    /// Of the cells in each row.
    std::span<const result_field> fields;
    std::vector<lookup_plan::column> columns;
    std::size_t next_row = 0;
    /// `FETCH` ends before the answer does.
    std::size_t end_row = SIZE_MAX;
    /// Empty for a query.
    std::string tag;

    /// Keeps the memory, so that the next lookup allocates nothing.
    void close();
    void take_answer(std::shared_ptr<const query_answer> from);
    /// Later results of the statement must have these types.
    void note_description() const;
    [[nodiscard]] bool is_binary(std::size_t column) const;
  };

  // In session.cpp: the messages.
  rt::task<outcome<void>> run_script(std::string_view text);
  [[nodiscard]] outcome<void> parse(body_reader in);
  rt::task<outcome<void>> bind(body_reader in);
  rt::task<outcome<void>> describe(body_reader in);
  rt::task<outcome<void>> execute(body_reader in);
  [[nodiscard]] outcome<void> close(body_reader in);
  void finish_request();
  /// Returns whether it has existed.
  bool forget_statement(std::string_view name);
  [[nodiscard]] outcome<std::shared_ptr<statement>> find_statement(std::string_view name) const;
  [[nodiscard]] outcome<portal*> find_portal(std::string_view name);

  // In portals.cpp: running statements, and sending their results.
  /// Gives `to` the result's columns and no rows, and the statement the types of its parameters.
  rt::task<outcome<void>> describe_statement(portal& to);
  rt::task<outcome<void>> run(portal& to);
  [[nodiscard]] outcome<void> run_command(portal& to);
  /// Returns false if the statement needs the engine.
  [[nodiscard]] bool look_up(portal& to, const table_state& table);
  /// The part of `look_up` that finds the rows of `key_`.
  [[nodiscard]] bool find_rows(portal& to, const table_copy& in) const;
  rt::task<outcome<void>> ask_engine(portal& to, bool only_describes);
  [[nodiscard]] outcome<void> check_columns(const portal& of) const;
  void append_description(const portal& of);
  /// Sends up to `rows_max` rows, or all for 0.
  rt::task<outcome<void>> send_rows(portal& from, std::size_t rows_max);
  [[nodiscard]] std::stop_token begin_waiting();

  // In cursors.cpp.
  /// Moves the portal's answer into a new portal.
  [[nodiscard]] outcome<void> declare_cursor(portal& from);
  [[nodiscard]] outcome<void> fetch_rows(portal& to, bool only_describes);
  rt::task<outcome<void>> send_copy_data(portal& from);

  data_source& source_;
  session_state state_;
  std::string& out_;
  const std::function<rt::task<bool>()> flush_;
  std::stop_source running_{std::nostopstate};
  /// After an error in an extended query, everything up to the next Sync is ignored.
  bool skips_to_sync_ = false;
  bool has_ended_ = false;
  bool must_close_portals_ = false;

  std::map<std::string, std::shared_ptr<statement>, std::less<>> statements_;
  std::size_t statement_bytes_ = 0;
  std::shared_ptr<statement> unnamed_statement_;
  std::map<std::string, portal, std::less<>> portals_;
  portal unnamed_portal_;

  // Kept for their memory.
  std::shared_ptr<statement> spare_statement_;
  std::vector<token> script_;
  std::vector<std::string_view> key_parts_;
  std::string key_;
  std::vector<cell_content> cells_;
};

}  // namespace moldau::serve::postgres
