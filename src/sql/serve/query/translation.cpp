#include "sql/serve/query/translation.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "sql/serve/query/literals.hpp"
#include "sql/serve/query/pg_catalog.hpp"
#include "sql/serve/query/tokens.hpp"

namespace moldau::serve {
namespace {

/// A long parameter may be used many times.
constexpr std::size_t translated_bytes_max = std::size_t{16} << 20U;

class translator {
 public:
  translator(std::string_view text, std::span<const std::string> arguments) : arguments_(arguments) {
    split_tokens(text, tokens_);
    while (!tokens_.empty() && tokens_.back().is(";")) tokens_.pop_back();
  }

  result<translated_query> run(bool is_postgres) {
    if (tokens_.size() > 1 && tokens_[0].is("explain")) {
      const bool runs = tokens_[1].is("analyze");
      out_.explain = runs ? "EXPLAIN ANALYZE " : "EXPLAIN ";
      tokens_.erase(tokens_.begin(), tokens_.begin() + (runs ? 2 : 1));
    }
    MOLDAU_TRY(check_statement());
    // The engine's list would have the catalog's views too.
    if (tokens_.size() <= 3 && tokens_[0].is("show") && is_any(tokens_.back(), {"tables", "topics"})) {
      return translated_query{.text = fmt::format("SELECT name FROM topic('{}') ORDER BY 1", relations_table_name),
                              .reads_catalog = true};
    }
    copied_ = tokens_.front().text.data();
    for (at_ = 0; at_ < tokens_.size(); ++at_) {
      if (is_postgres) note_described();
      if (near(0).kind == token_kind::parameter) {
        MOLDAU_TRY(fill_parameter());
        if (out_.text.size() > translated_bytes_max)
          return fail(errc::invalid_request,
                      "with its parameters, the query has over 16 MiB; use a long one only once");
      } else if (is_postgres) {
        translate_postgres();
      }
    }
    out_.text.append(copied_, tokens_.back().text.data() + tokens_.back().text.size());
    return std::move(out_);
  }

 private:
  [[nodiscard]] token near(std::ptrdiff_t distance) const {
    const std::size_t index = at_ + static_cast<std::size_t>(distance);
    return index < tokens_.size() ? tokens_[index] : token();
  }

  [[nodiscard]] static bool is_any(const token& one, std::initializer_list<std::string_view> words) {
    return std::ranges::any_of(words, [&](std::string_view word) { return one.is(word); });
  }

  /// The engine checks this too, but takes any statement with a `PIVOT` for a query.
  [[nodiscard]] result<void> check_statement() const {
    if (tokens_.empty() || std::ranges::any_of(tokens_, [](const token& one) { return one.is(";"); }))
      return fail(errc::invalid_request, "send exactly one query");
    const auto is_misread = [](const token& one) {
      return one.kind != token_kind::string && one.kind != token_kind::quoted_name &&
             one.kind != token_kind::other_string && has_unicode_space(one.text);
    };
    if (std::ranges::any_of(tokens_, is_misread))
      return fail(errc::invalid_request,
                  "the query has a special space, such as a no-break space; replace it by a plain one");
    if (is_any(tokens_[0],
               {"insert", "update", "delete", "merge", "create", "drop", "alter", "truncate", "copy", "grant"}))
      return fail(read_only_code,
                  "this service only reads; produce records to change a view, and create one with 'moldau sql'");
    if (!is_any(tokens_[0], {"select", "from", "with", "values", "table", "(", "describe", "show", "summarize", "pivot",
                             "unpivot"}))
      return fail(errc::invalid_request, "only queries can run here, such as SELECT, DESCRIBE and SHOW TABLES");
    return {};
  }

  /// The distance to the nearest of these words before the current token, outside of closed parentheses. 0 for none.
  [[nodiscard]] std::ptrdiff_t find_before(std::initializer_list<std::string_view> words) const {
    constexpr std::ptrdiff_t distance_max = 4096;
    int depth = 0;
    for (std::ptrdiff_t distance = -1; distance > -distance_max && !near(distance).text.empty(); --distance) {
      if (depth == 0 && is_any(near(distance), words)) return distance;
      depth = std::max(0, depth + (near(distance).is(")") ? 1 : 0) - (near(distance).is("(") ? 1 : 0));
    }
    return 0;
  }

  /// Whether the current token is a cast's type without digits.
  [[nodiscard]] bool is_bare_type() const {
    if (near(-1).is("::")) return !near(1).is("(");
    return near(-1).is("as") && near(1).is(")") && is_any(near(find_before({"("}) - 1), {"cast", "try_cast"});
  }

  /// For `public.name`, which may also be a field of a column.
  [[nodiscard]] bool names_schema() const {
    if (is_any(near(3), {".", "("}) ||
        is_any(near(-1), {"from", "join", "table", "describe", "summarize", "pivot", "unpivot", "::"}))
      return true;
    return is_any(near(-1), {",", "("}) &&
           is_any(near(find_before({"select", "from", "join", "where", "by", "having"})), {"from", "join"});
  }

  /// Replaces `count` tokens, from the current one on.
  void replace(std::size_t count, std::string_view by) {
    out_.text.append(copied_, near(0).text.data()).append(by);
    at_ += count - 1;
    copied_ = near(0).text.data() + near(0).text.size();
  }

  result<void> fill_parameter() {
    const std::size_t number = near(0).parameter_number();
    if (number == 0 || number > arguments_.size())
      return fail(errc::invalid_request, fmt::format("the parameter {} has no value", near(0).text));
    std::string argument = arguments_[number - 1];
    // Drivers add these casts. In DuckDB, they would round the value.
    const bool is_bare_cast = near(1).is("::") && !near(3).is("(") && !near(3).is("[");
    const bool is_in_cast = near(-2).is("cast") && near(-1).is("(") && near(1).is("as") && near(3).is(")");
    const bool wants_decimal = (is_bare_cast || is_in_cast) && is_any(near(2), {"numeric", "decimal"});
    const bool is_operand = is_any(near(-1), {"+", "-", "*", "/", "%"}) || is_any(near(1), {"+", "-", "*", "/", "%"});
    if (const std::string_view digits = find_untyped_number(argument);
        !digits.empty() && (wants_decimal || (is_operand && !near(1).is("::")))) {
      const bool is_whole = !wants_decimal && !is_untyped_fraction(argument) && digits.size() <= 18;
      // A date takes only an INTEGER.
      const result_kind whole = digits.size() <= 9 ? result_kind::int32 : result_kind::int64;
      MOLDAU_TRY_ASSIGN(argument, make_literal(is_whole ? whole : result_kind::decimal, digits));
    }
    if (is_bare_cast && near(2).is("float")) {
      replace(3, fmt::format(" {}::DOUBLE ", argument.empty() ? near(0).text : argument));
    } else if (wants_decimal && argument.starts_with("CAST(") && argument.contains(" AS DECIMAL(")) {
      if (is_in_cast) {
        out_.text.append(copied_, near(-2).text.data());
        copied_ = near(-1).text.data();
      }
      replace(3, " " + argument + " ");
    } else if (!argument.empty()) {
      replace(1, " " + argument + " ");
    } else if (near(1).is("is")) {
      replace(1, "NULL");
    } else if (near(-1).is("(") && near(1).is(")") && is_any(near(-2), {"any", "all", "some"})) {
      // The comparison with one item tells the item's type.
      out_.lists.insert(number);
      out_.text.append(copied_, near(-2).text.data());
      copied_ = near(-1).text.data();
    } else if (is_operand) {
      out_.operands.insert(number);
    }
    return {};
  }

  /// For `relname = 'a'` and `attrelid IN ($1, $2)`, also with casts.
  void note_described() {
    if (!is_any(near(0), {"relname", "table_name", "attrelid", "oid"}) || !is_any(near(1), {"=", "in"})) return;
    std::vector<token> parts;
    for (std::ptrdiff_t next = 2; near(next).kind != token_kind::word || near(next - 1).is("::"); ++next) {
      const token one = near(next);
      if (one.text.empty() || one.is(")")) return;
      const std::size_t number = one.parameter_number();
      split_tokens(number > 0 && number <= arguments_.size() ? arguments_[number - 1] : one.text, parts);
      for (const token& part : parts) {
        if (part.kind == token_kind::string || part.kind == token_kind::number) out_.described.insert(part.content());
      }
    }
  }

  /// Null unless such an operator begins at the current token. Each of its characters is a token.
  [[nodiscard]] const sql::operator_name* find_jsonb_operator() const {
    if (near(0).kind != token_kind::symbol || near(-1).is("<")) return nullptr;
    for (const sql::operator_name& one : sql::jsonb_operator_names) {
      std::ptrdiff_t size = 0;
      while (size < std::ssize(one.in_postgres) &&
             near(size).is(one.in_postgres.substr(static_cast<std::size_t>(size), 1)))
        ++size;
      if (size == std::ssize(one.in_postgres) && !near(size).is(">")) return &one;
    }
    return nullptr;
  }

  void translate_postgres() {
    const token one = near(0);
    const std::string name = one.is_name() ? one.content() : "";
    const std::size_t schema = near(2).is("pg_catalog") && near(3).is(".") ? 2 : 0;
    if (one.kind == token_kind::string && near(1).is("::") &&
        near(2 + static_cast<std::ptrdiff_t>(schema)).is("regclass")) {
      std::string table = one.content();
      if (table.starts_with("public.")) table.erase(0, 7);
      std::erase(table, '"');
      out_.needs_catalog = out_.reads_catalog = true;
      replace(3 + schema, fmt::format("moldau_relation_id({})", sql::quote_text(table)));
    } else if (const sql::operator_name* const of_jsonb = find_jsonb_operator()) {
      replace(of_jsonb->in_postgres.size(), fmt::format(" {} ", of_jsonb->in_engine));
    } else if (one.is("operator") && near(1).is("(") && schema > 0) {
      std::ptrdiff_t end = 4;
      std::string symbols;
      for (; !near(end).text.empty() && !near(end).is(")"); ++end) symbols += near(end).text;
      if (near(end).is(")") && symbols.find_first_not_of("~!*=<>|") == std::string::npos)
        replace(static_cast<std::size_t>(end) + 1, symbols);
    } else if (one.is("collate") &&
               (near(1).is("pg_catalog") || near(1).content() == "default" || near(1).text == "\"C\"")) {
      const std::size_t count = near(1).is("pg_catalog") ? 4 : 2;
      if (at_ + count <= tokens_.size()) replace(count, "");
    } else if (name == "moldau" && near(1).is(".") && near(2).content() == "public" && near(3).is(".")) {
      replace(4, "");
    } else if (near(1).is(".") && !near(-1).is(".") && (name == "pg_catalog" || (name == "public" && names_schema()))) {
      replace(2, "");
    } else if (is_any(one, {"float", "numeric", "decimal"}) && is_bare_type()) {
      // In DuckDB, these have 32 bits, or three decimals.
      replace(1, one.is("float") ? "DOUBLE" : "DECIMAL(38,10)");
    } else if (name == "information_schema" && near(1).is(".")) {
      out_.needs_catalog = out_.reads_catalog = true;
      replace(1, information_schema_name);
    } else if (is_catalog_table(name)) {
      out_.needs_catalog = out_.reads_catalog = true;
    } else if (is_catalog_function(name) &&
               (near(1).is("(") || near(-1).is("::") || near(-1).is("as") || near(-1).is("."))) {
      out_.needs_catalog = true;
    } else if (one.is("current_schema")) {
      out_.needs_catalog = true;
    }
  }

  const std::span<const std::string> arguments_;
  std::vector<token> tokens_;
  std::size_t at_ = 0;
  /// The text before this is in the output.
  const char* copied_ = nullptr;
  translated_query out_;
};

}  // namespace

result<translated_query> translate_query(std::string_view text, std::span<const std::string> arguments,
                                         bool is_postgres) {
  return translator(is_postgres ? replace_driver_query(text) : text, arguments).run(is_postgres);
}

}  // namespace moldau::serve
