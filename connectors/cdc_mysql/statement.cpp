#include "statement.hpp"

#include <algorithm>
#include <cctype>

#include "core/values/letter_case.hpp"

namespace moldau::connectors::cdc::mysql {

namespace {

constexpr std::uint64_t no_backslash_escapes_mode = 1U << 20U;

std::string take_quoted(std::string_view& text, bool has_backslash_escapes) {
  const char quote = text.front();
  std::string out;
  std::size_t i = 1;
  for (; i < text.size(); ++i) {
    const bool has_next = i + 1 < text.size();
    if (text[i] == '\\' && has_backslash_escapes && has_next) {
      const std::size_t which = std::string_view("0bnrtZ").find(text[++i]);
      out += which == std::string_view::npos ? text[i] : "\0\b\n\r\t\x1a"[which];
    } else if (text[i] != quote || (has_next && text[i + 1] == quote)) {
      out += text[i];
      if (text[i] == quote) ++i;
    } else {
      break;
    }
  }
  text.remove_prefix(std::min(i + 1, text.size()));
  return out;
}

/// Splits SQL into words, quoted texts and single signs, one ahead of the reader.
class sql_tokens {
 public:
  explicit sql_tokens(const query_event& query)
      : rest_(query.text),
        database_(query.database),
        has_backslash_escapes_((query.sql_mode & no_backslash_escapes_mode) == 0) {
    take();
  }

  [[nodiscard]] bool at_end() const { return at_end_; }
  [[nodiscard]] bool is_at(std::initializer_list<std::string_view> words) const {
    return !is_quoted_ && std::ranges::any_of(words, [&](auto one) { return equals_without_case(current_, one); });
  }
  /// Takes the next token if it is one of `words`.
  bool accept(std::initializer_list<std::string_view> words) {
    if (!is_at(words)) return false;
    take();
    return true;
  }
  void skip_all(std::initializer_list<std::string_view> words) {
    while (is_at(words)) take();
  }
  /// Takes tokens up to and including one of `words`; false if there is none.
  bool skip_past(std::initializer_list<std::string_view> words) {
    while (!at_end_ && !is_at(words)) take();
    return accept(words);
  }

  std::string take() {
    std::string out = std::exchange(current_, {});
    skip_space();
    at_end_ = rest_.empty();
    is_quoted_ = !at_end_ && (rest_[0] == '`' || rest_[0] == '"' || rest_[0] == '\'');
    if (is_quoted_) {
      current_ = take_quoted(rest_, has_backslash_escapes_ && rest_[0] != '`');
    } else if (!at_end_) {
      const auto is_word = [](unsigned char c) { return c >= 0x80 || c == '_' || c == '$' || std::isalnum(c) != 0; };
      const auto size = static_cast<std::size_t>(std::ranges::find_if_not(rest_, is_word) - rest_.begin());
      current_ = rest_.substr(0, std::max<std::size_t>(size, 1));
      rest_.remove_prefix(current_.size());
    }
    return out;
  }
  table_id take_table() {
    std::string first = take();
    if (accept({"."})) return {std::move(first), take()};
    return {std::string(database_), std::move(first)};
  }

 private:
  void remove_through(std::string_view end) {
    const std::size_t at = rest_.find(end, 1);
    rest_.remove_prefix(at == std::string_view::npos ? rest_.size() : at + end.size());
  }
  void skip_space() {
    while (!rest_.empty()) {
      if (static_cast<unsigned char>(rest_[0]) <= ' ') {
        rest_.remove_prefix(1);
      } else if (rest_.starts_with("/*!") || rest_.starts_with("/*M!")) {
        // The server has run the text of such a comment; it removes the mark from those that it has skipped.
        remove_through("!");
        rest_.remove_prefix(std::min(rest_.find_first_not_of("0123456789"), rest_.size()));
      } else if (rest_.starts_with("*/")) {
        rest_.remove_prefix(2);
      } else if (rest_.starts_with("/*")) {
        rest_.remove_prefix(1);
        remove_through("*/");
      } else if (rest_[0] == '#' ||
                 (rest_.starts_with("--") && rest_.size() > 2 && static_cast<unsigned char>(rest_[2]) <= ' ')) {
        remove_through("\n");
      } else {
        return;
      }
    }
  }

  std::string_view rest_;
  std::string_view database_;
  bool has_backslash_escapes_;
  std::string current_;
  bool is_quoted_ = false;
  bool at_end_ = false;
};

/// A name that is compared without case. An XA transaction's name has several tokens.
statement named_statement(statement_kind kind, sql_tokens& in) {
  statement out{.kind = kind};
  while (!in.at_end()) out.name += in.take();
  out.name = values::lower_case(out.name);
  return out;
}

statement classify_xa(sql_tokens& in) {
  if (in.accept({"START", "BEGIN"})) return {.kind = statement_kind::begin};
  if (in.accept({"END"})) return named_statement(statement_kind::xa_end, in);
  if (in.accept({"COMMIT"})) return named_statement(statement_kind::xa_commit, in);
  if (in.accept({"ROLLBACK"})) return named_statement(statement_kind::xa_rollback, in);
  return {};
}

/// Takes the rest of a list's item, and leaves the comma or parenthesis that ends it. Returns whether the item, as a
/// column's definition, gives existing rows another value than NULL.
bool take_list_item(sql_tokens& in) {
  // A TIMESTAMP without NULL may get the current time, depending on explicit_defaults_for_timestamp.
  bool is_implicitly_filled = in.is_at({"TIMESTAMP"});
  bool is_filled = false;
  for (int depth = 0; !in.at_end() && (depth > 0 || !in.is_at({",", ")"}));) {
    if (depth == 0 && in.accept({"DEFAULT"})) {
      is_filled = is_filled || !in.is_at({"NULL"});
      continue;
    }
    if (depth == 0 && in.is_at({"NULL"})) is_implicitly_filled = false;
    if (depth == 0 && in.is_at({"NOT", "AUTO_INCREMENT", "SERIAL", "AS", "KEY"})) is_filled = true;
    if (in.is_at({"(", ")"})) depth += in.is_at({"("}) ? 1 : -1;
    in.take();
  }
  return is_filled || is_implicitly_filled;
}

/// Follows ADD or DROP. Takes the words before a column's name; false if the clause is about something else.
bool accept_column_clause(sql_tokens& in) {
  if (in.is_at(
          {"INDEX", "KEY", "CONSTRAINT", "PRIMARY", "UNIQUE", "FULLTEXT", "SPATIAL", "FOREIGN", "CHECK", "PARTITION"}))
    return false;
  in.skip_all({"COLUMN", "IF", "NOT", "EXISTS"});
  return true;
}

void read_added_columns(sql_tokens& in, statement& out) {
  const bool is_list = in.accept({"("});
  do {
    if (!accept_column_clause(in)) {
      take_list_item(in);
      continue;
    }
    const std::string& name = out.added_columns.emplace_back(in.take());
    if (take_list_item(in)) out.value_change = "has got the column " + name + " with a default";
  } while (is_list && in.accept({","}));
}

/// Reads the clauses of an ALTER TABLE for their effects on columns.
void read_column_changes(sql_tokens in, statement& out) {
  if (in.accept({"WAIT"})) in.take();
  in.accept({"NOWAIT"});
  while (!in.at_end()) {
    const bool renames = in.accept({"CHANGE"}) || (in.accept({"RENAME"}) && in.is_at({"COLUMN"}));
    if (renames || in.accept({"MODIFY"})) {
      in.skip_all({"COLUMN", "IF", "EXISTS"});
      const std::string name = in.take();
      out.value_change = "has had its column " + name + " redefined";
      if (renames) {
        in.accept({"TO"});
        out.removed_columns.push_back(name);
        out.added_columns.push_back(in.take());
      }
    } else if (in.accept({"ADD"})) {
      if (accept_column_clause(in)) read_added_columns(in, out);
    } else if (in.accept({"DROP"})) {
      if (accept_column_clause(in)) out.removed_columns.push_back(in.take());
    } else if (in.accept({"ALTER"})) {
      in.skip_all({"COLUMN", "IF", "EXISTS"});
      std::string name = in.take();
      if (in.accept({"SET"}) && in.accept({"DEFAULT"}) && !in.is_at({"NULL"}))
        out.defaulted_columns.push_back(std::move(name));
    } else if (in.accept({"CONVERT"}) && in.is_at({"TO"})) {
      out.value_change = "was converted to another character set";
    }
    take_list_item(in);
    in.take();
  }
}

void read_alterations(sql_tokens& in, statement& out) {
  read_column_changes(in, out);
  while (!in.at_end()) {
    if (in.accept({"RENAME"})) {
      if (in.is_at({"COLUMN", "INDEX", "KEY"})) continue;
      in.accept({"TO", "AS"});
      out.former_tables.push_back(std::exchange(out.tables.front(), in.take_table()));
      out.renames_tables = true;
    } else if (in.accept({"DROP", "TRUNCATE", "EXCHANGE", "IMPORT", "DISCARD", "CONVERT"})) {
      out.moves_rows |= in.is_at({"PARTITION", "TABLESPACE", "TABLE"});
    } else if (in.accept({"TABLE"})) {
      out.tables.push_back(in.take_table());
    } else {
      in.take();
    }
  }
}

bool has_cascade(sql_tokens in) {
  while (in.skip_past({"ON"})) {
    if (in.accept({"DELETE", "UPDATE"}) && in.is_at({"CASCADE", "SET"})) return true;
  }
  return false;
}

statement classify_renames(sql_tokens& in) {
  statement out{.kind = statement_kind::alter_table, .renames_tables = true};
  do {
    in.skip_all({"IF", "EXISTS"});
    out.former_tables.push_back(in.take_table());
    if (in.skip_past({"TO"})) out.tables.push_back(in.take_table());
  } while (in.accept({","}));
  return out;
}

/// Follows CREATE, ALTER or DROP; `kind` is the result if a table is meant.
statement classify_definition(statement_kind kind, sql_tokens& in, const query_event& query) {
  const bool replaces = in.accept({"OR"}) && in.accept({"REPLACE"});
  in.skip_all({"ONLINE", "OFFLINE"});
  // ALTER IGNORE deletes the rows that violate a new unique key.
  const bool ignores_errors = in.accept({"IGNORE"});
  in.skip_all({"UNIQUE", "FULLTEXT", "SPATIAL", "VECTOR"});
  if (in.accept({"DATABASE", "SCHEMA"})) {
    in.skip_all({"IF", "NOT", "EXISTS"});
    const bool is_unnamed = in.is_at({"DEFAULT", "CHARACTER", "COLLATE"});
    return {.kind = statement_kind::database_change,
            .name = is_unnamed ? query.database : in.take(),
            .discards_existing = replaces || kind == statement_kind::drop_table};
  }
  if (in.accept({"INDEX"}) && in.skip_past({"ON"})) {
    return {.kind = statement_kind::alter_table, .tables = {in.take_table()}};
  }
  if (!in.accept({"TABLE", "TABLES"})) return {};
  in.skip_all({"IF", "NOT", "EXISTS"});
  statement out{.kind = kind, .tables = {in.take_table()}, .moves_rows = ignores_errors, .discards_existing = replaces};
  out.adds_cascade = has_cascade(in);
  while (kind == statement_kind::drop_table && in.accept({","})) out.tables.push_back(in.take_table());
  if (kind == statement_kind::alter_table) read_alterations(in, out);
  // With binlog_format=ROW the server logs CREATE TABLE ... SELECT as a plain CREATE TABLE and rows.
  if (kind == statement_kind::create_table && in.skip_past({"SELECT"})) out.kind = statement_kind::data_change;
  return out;
}

/// An UPDATE or DELETE may change any of the tables that it joins.
statement classify_joined_change(sql_tokens& in) {
  statement out{.kind = statement_kind::data_change};
  in.skip_all({"LOW_PRIORITY", "QUICK", "IGNORE", "FROM", "("});
  out.tables.push_back(in.take_table());
  while (!in.at_end() && !in.is_at({"SET", "WHERE"})) {
    if (in.accept({",", "JOIN", "STRAIGHT_JOIN", "FROM", "USING"})) {
      in.skip_all({"("});
      out.tables.push_back(in.take_table());
    } else {
      in.take();
    }
  }
  return out;
}

}  // namespace

statement classify_statement(const query_event& query) {
  using enum statement_kind;
  sql_tokens in(query);
  // MariaDB's SET STATEMENT variable=value FOR statement.
  if (in.accept({"SET"}) && !(in.accept({"STATEMENT"}) && in.skip_past({"FOR"}))) return {};
  if (in.accept({"BEGIN"})) return {.kind = begin};
  if (in.accept({"COMMIT"})) return {.kind = commit};
  if (in.accept({"SAVEPOINT"})) return named_statement(savepoint, in);
  if (in.accept({"ROLLBACK"})) {
    return in.accept({"TO"}) ? named_statement(rollback_to_savepoint, in) : statement{.kind = rollback};
  }
  if (in.accept({"XA"})) return classify_xa(in);
  if (in.accept({"CREATE"})) return classify_definition(create_table, in, query);
  if (in.accept({"ALTER"})) return classify_definition(alter_table, in, query);
  if (in.accept({"DROP"})) return classify_definition(drop_table, in, query);
  if (in.accept({"TRUNCATE"})) {
    in.accept({"TABLE"});
    return {.kind = truncate_table, .tables = {in.take_table()}};
  }
  if (in.accept({"RENAME"})) {
    return in.accept({"TABLE", "TABLES"}) ? classify_renames(in) : statement();
  }
  if (in.accept({"INSERT", "REPLACE"}) || (in.accept({"LOAD"}) && in.skip_past({"TABLE"}))) {
    in.skip_all({"LOW_PRIORITY", "DELAYED", "HIGH_PRIORITY", "IGNORE", "INTO"});
    return {.kind = data_change, .tables = {in.take_table()}};
  }
  if (in.accept({"UPDATE", "DELETE"}) || (in.accept({"WITH"}) && in.skip_past({"UPDATE", "DELETE"}))) {
    return classify_joined_change(in);
  }
  // The call of a stored function that changes tables.
  if (in.accept({"SELECT", "DO"})) return {.kind = data_change};
  return {};
}

std::string take_string_literal(std::string_view& text, bool has_backslash_escapes) {
  return text.starts_with('\'') ? take_quoted(text, has_backslash_escapes) : std::string();
}

}  // namespace moldau::connectors::cdc::mysql
