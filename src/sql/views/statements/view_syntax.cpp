#include "sql/views/statements/view_syntax.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <initializer_list>
#include <optional>

#include "sql/query/names.hpp"

namespace moldau::views {
namespace {

class sql_words {
 public:
  explicit sql_words(std::string_view text) : rest_(text) { skip_blanks(); }

  [[nodiscard]] std::string_view rest() const { return rest_; }

  /// A word, a name or text in quotes, or one other character. Empty at the end.
  std::string_view next() {
    const auto is_letter = [](unsigned char one) {
      return std::isalnum(one) != 0 || one == '_' || one == '.' || one == '-' || one >= 0x80;
    };
    std::size_t size = std::ranges::find_if_not(rest_, is_letter) - rest_.begin();
    size = std::max<std::size_t>(1, std::min(size, rest_.find("--")));
    if (rest_.starts_with('"') || rest_.starts_with('\'')) {
      // A doubled quote ends one quoted part and begins the next.
      for (size = 0; size < rest_.size() && rest_[size] == rest_[0];)
        size = std::min(rest_.find(rest_[0], size + 1), rest_.size() - 1) + 1;
    }
    const std::string_view word = rest_.substr(0, size);
    rest_.remove_prefix(word.size());
    skip_blanks();
    return word;
  }

  /// Takes all of the words, which are in lower case, or none.
  bool take(std::initializer_list<std::string_view> words) {
    sql_words ahead = *this;
    if (!std::ranges::all_of(words, [&](std::string_view word) { return sql::fold_case(ahead.next()) == word; }))
      return false;
    *this = ahead;
    return true;
  }

  std::string take_unquoted() {
    const std::string_view word = next();
    if (word.size() < 2 || (word[0] != '"' && word[0] != '\'')) return std::string(word);
    std::string out;
    for (std::size_t i = 1; i + 1 < word.size(); i += word[i] == word[0] ? 2 : 1) out += word[i];
    return out;
  }

 private:
  void skip_blanks() {
    while (true) {
      rest_.remove_prefix(std::min(rest_.size(), rest_.find_first_not_of(" \t\r\n\f")));
      if (!rest_.starts_with("--") && !rest_.starts_with("/*")) return;
      const std::string_view closer = rest_.starts_with("--") ? "\n" : "*/";
      const std::size_t end = rest_.find(closer, 2);
      rest_.remove_prefix(end == std::string_view::npos ? rest_.size() : end + closer.size());
    }
  }

  std::string_view rest_;
};

/// Reads up to the view's name.
std::optional<view_statement> take_view_verb(sql_words& words) {
  using enum view_statement::verb;
  if (words.take({"show", "materialized", "views"})) return view_statement{.kind = show};
  if (words.take({"drop", "materialized", "view"})) return view_statement{.kind = drop};
  const auto kind = words.take({"explain"}) ? explain : create;
  if (words.take({"create", "or", "replace", "materialized", "view"}))
    return view_statement{.kind = kind, .replaces = true};
  if (words.take({"create", "materialized", "view"}) || (kind == explain && words.take({"materialized", "view"})))
    return view_statement{.kind = kind};
  return std::nullopt;
}

bool take_view_properties(sql_words& words, view_statement& to) {
  if (!words.take({"with", "("})) return true;
  do {
    const std::string name = words.take_unquoted();
    if (!words.take({"="})) return false;
    to.properties[name] = words.take_unquoted();
  } while (words.take({","}));
  return words.take({")"});
}

bool take_column_names(sql_words& words, view_statement& to) {
  if (!words.take({"("})) return true;
  do {
    if (words.rest().starts_with(')')) return false;
    to.column_names.push_back(words.take_unquoted());
  } while (words.take({","}));
  return words.take({")"});
}

}  // namespace

bool is_view_statement(std::string_view text) {
  sql_words words(text);
  return take_view_verb(words).has_value();
}

bool sets_time_zone(std::string_view text) {
  sql_words words(text);
  if (!words.take({"set"}) && !words.take({"reset"}) && !words.take({"pragma"})) return false;
  if (!words.take({"global"})) words.take({"session"});
  return words.take({"time", "zone"}) || sql::fold_case(words.take_unquoted()) == "timezone";
}

result<view_statement> parse_view_statement(std::string_view text) {
  using enum view_statement::verb;
  sql_words words(text);
  view_statement out = take_view_verb(words).value();
  const auto refuse = [](std::string_view grammar) {
    return fail(errc::invalid_request, fmt::format("the statement should look like {}", grammar));
  };
  if (out.kind == show) return words.rest().empty() ? result<view_statement>(out) : refuse("SHOW MATERIALIZED VIEWS");
  out.is_conditional = out.kind == drop ? words.take({"if", "exists"}) : words.take({"if", "not", "exists"});
  out.name = words.take_unquoted();
  if (out.kind == drop) {
    out.cascades = words.take({"cascade"});
    out.deletes_topic = words.take({"delete", "topic"});
    out.cascades = out.cascades || words.take({"cascade"});
    if (out.name.empty() || !words.rest().empty())
      return refuse("DROP MATERIALIZED VIEW [IF EXISTS] name [CASCADE] [DELETE TOPIC]");
    return out;
  }
  if (out.kind == explain && !out.name.empty() && words.rest().empty()) return out;
  if (!take_column_names(words, out) || !take_view_properties(words, out) || !words.take({"as"}) ||
      words.rest().empty() || (out.replaces && out.is_conditional)) {
    return refuse(
        "CREATE [OR REPLACE] MATERIALIZED VIEW name [(column, ...)] [WITH ('property' = 'value')] AS SELECT ...");
  }
  out.query = words.rest();
  return out;
}

result<std::vector<std::map<std::string, std::string>>> read_view_script(std::string_view text) {
  std::vector<std::map<std::string, std::string>> out;
  std::string_view other;
  for (sql_words words(text); !words.rest().empty();) {
    const char* const begin = words.rest().data();
    const char* end = begin;
    for (std::string_view word = words.next(); !word.empty() && word != ";"; word = words.next())
      end = word.data() + word.size();
    const std::string_view one(begin, end);
    sql_words ahead(one);
    if (const auto verb = take_view_verb(ahead); !verb || verb->kind != view_statement::verb::create) {
      if (other.empty()) other = one.substr(0, one.find('\n'));
      continue;
    }
    MOLDAU_TRY_ASSIGN(view_statement statement, parse_view_statement(one));
    if (!statement.column_names.empty())
      return fail(errc::invalid_request, fmt::format("in a file, name the columns of '{}' with AS", statement.name));
    statement.properties["view.name"] = statement.name;
    statement.properties["view.query"] = statement.query;
    out.push_back(std::move(statement.properties));
  }
  if (out.empty() || other.empty()) return out;
  return fail(errc::invalid_request,
              fmt::format("a file of views has only CREATE MATERIALIZED VIEW, but this one has '{}'; a time zone is "
                          "the property view.time.zone",
                          other));
}

result<void> translate_ksql(std::string_view text, result<void> outcome) {
  if (outcome ||
      (outcome.error().code != errc::invalid_request && outcome.error().code != errc::unknown_topic_or_partition))
    return outcome;
  std::string& message = outcome.error().message;
  const auto add = [&](std::string_view advice) {
    if (!message.contains(advice)) message.append("\n  ").append(advice);
  };
  for (sql_words words(text); !words.rest().empty();) {
    const bool is_first = words.rest().size() == sql_words(text).rest().size();
    if (words.take({"create", "stream"}) || words.take({"create", "or", "replace", "stream"})) {
      add("every topic is a table already; CREATE MATERIALIZED VIEW name AS SELECT ... writes a new topic, and keeps "
          "it up to date");
    } else if (words.take({"window", "tumbling", "("}) || words.take({"tumble", "("})) {
      add("a tumbling window is a group: SELECT time_bucket(INTERVAL 1 MINUTE, _timestamp) AS minute, count(*) FROM "
          "topic GROUP BY ALL");
    } else if (words.take({"window", "hopping", "("}) || words.take({"hop", "("})) {
      add("for hopping windows, group by each start: SELECT start, count(*) FROM (SELECT time_bucket(INTERVAL 1 "
          "MINUTE, _timestamp) - to_minutes(unnest(range(5))) AS start FROM topic) GROUP BY ALL");
    } else if (words.take({"window", "session", "("}) || words.take({"match_recognize", "("})) {
      add("views have neither session windows nor MATCH_RECOGNIZE; lag() OVER (PARTITION BY ... ORDER BY _timestamp) "
          "compares a row with the one before");
    } else if (words.take({"for", "system_time"})) {
      add("JOIN lookup('table') joins each row once, with the table as it then is");
    } else if (words.take({"rowtime"}) || words.take({"proctime", "("})) {
      add("a record's time is the column _timestamp");
    } else if (words.take({"latest_by_offset", "("}) || words.take({"earliest_by_offset", "("})) {
      add("arg_max(value, _timestamp) gives a group's latest value, and arg_min its earliest");
    } else if (words.take({"mz_now", "("})) {
      add("a view's clock is now()");
    } else if (is_first && words.take({"subscribe"})) {
      add("moldau sql --follow \"FROM name\" prints a view's changes");
    } else if (is_first && words.take({"refresh"})) {
      add("a materialized view is always up to date, so it needs no REFRESH");
    } else if (words.take({"drop", "view"}) || words.take({"drop", "stream"})) {
      add("DROP MATERIALIZED VIEW name drops a materialized view");
    } else if (words.take({"show", "views"}) || words.take({"show", "streams"}) || words.take({"show", "queries"})) {
      add("SHOW MATERIALIZED VIEWS lists the materialized views");
    } else if (words.take({"show", "create"})) {
      add("EXPLAIN MATERIALIZED VIEW name shows a view's query");
    } else if (words.take({"emit", "changes"})) {
      if (sql_words(text).take({"create", "table"}))
        add("CREATE MATERIALIZED VIEW name AS SELECT ... keeps a result up to date in a topic");
      if (!message.contains("--follow"))
        add("leave out EMIT CHANGES: a materialized view always follows its inputs, and so does 'moldau sql --follow'");
    } else {
      words.next();
    }
  }
  return outcome;
}

}  // namespace moldau::views
