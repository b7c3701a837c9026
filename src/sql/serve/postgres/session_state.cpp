#include "sql/serve/postgres/session_state.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "sql/query/names.hpp"

namespace moldau::serve::postgres {
namespace {

bool has_word(std::span<const token> tokens, std::initializer_list<std::string_view> words) {
  return std::ranges::any_of(tokens, [&](const token& one) {
    return std::ranges::any_of(words, [&](std::string_view word) { return one.is(word); });
  });
}

/// Takes `name`, `a.b` or `TIME ZONE` from the front.
std::string take_variable_name(std::span<const token>& tokens) {
  if (tokens.size() >= 2 && tokens[0].is("time") && tokens[1].is("zone")) {
    tokens = tokens.subspan(2);
    return "timezone";
  }
  std::string name;
  for (bool wants_word = true; !tokens.empty() && (wants_word ? tokens[0].is_name() : tokens[0].is("."));
       wants_word = !wants_word) {
    name += sql::fold_case(tokens[0].content());
    tokens = tokens.subspan(1);
  }
  return name;
}

outcome<void> check_isolation(std::span<const token> tokens) {
  if (!has_word(tokens, {"repeatable", "serializable", "snapshot"})) return {};
  return refuse(not_supported, "each statement sees the latest commit, so use READ COMMITTED, or one statement");
}

}  // namespace

bool session_state::is_command(std::span<const token> tokens) {
  if (tokens[0].is("show")) return !has_word(tokens, {"tables", "topics"});
  return has_word(tokens.first(1), {"begin", "start", "commit", "end", "rollback", "abort", "savepoint", "release",
                                    "set", "reset", "discard", "deallocate", "close", "unlisten"});
}

std::optional<std::string> session_state::find_shown_name(std::span<const token> tokens) {
  if (!tokens[0].is("show")) return std::nullopt;
  if (has_word(tokens, {"isolation"})) return "transaction_isolation";
  tokens = tokens.subspan(1);
  return take_variable_name(tokens);
}

outcome<session_state::reply> session_state::run(std::span<const token> tokens) {
  const token& verb = tokens[0];
  if (has_word(tokens.first(1), {"commit", "end", "rollback", "abort"})) return end_transaction(tokens);
  if (status_ == 'E') return std::unexpected(aborted_transaction);
  if (const auto name = find_shown_name(tokens)) {
    const auto value = current_.find(*name);
    if (!value) return refuse("42704", fmt::format("unrecognized configuration parameter \"{}\"", *name));
    return reply{.tag = "SHOW", .row = std::pair(*name, *value)};
  }
  if (verb.is("begin") || verb.is("start")) {
    if (const auto allowed = check_isolation(tokens); !allowed) return std::unexpected(allowed.error());
    if (std::exchange(status_, 'T') == 'I') endings_.emplace(current_, current_);
    return reply{verb.is("begin") ? "BEGIN" : "START TRANSACTION"};
  }
  if (verb.is("set") || (verb.is("reset") && !has_word(tokens, {"all"}))) return set_variable(tokens);
  if (verb.is("reset") || (verb.is("discard") && has_word(tokens, {"all"}))) {
    current_ = initial_;
    if (endings_) endings_->second = initial_;
    if (verb.is("reset")) return reply{"RESET"};
    return reply{.tag = "DISCARD ALL", .deallocated = "", .closes_portals = true};
  }
  if (verb.is("deallocate")) {
    if (tokens.back().is("all")) return reply{.tag = "DEALLOCATE ALL", .deallocated = ""};
    if (tokens.size() == 1 || tokens.back().content().empty()) return refuse("42601", "DEALLOCATE needs a name");
    return reply{.tag = "DEALLOCATE", .deallocated = tokens.back().content()};
  }
  if (verb.is("close")) return reply{.tag = "CLOSE CURSOR", .closes_portals = tokens.back().is("all")};
  return reply{verb.is("savepoint") ? "SAVEPOINT"
               : verb.is("release") ? "RELEASE"
               : verb.is("discard") ? "DISCARD"
                                    : "UNLISTEN"};
}

outcome<session_state::reply> session_state::end_transaction(std::span<const token> tokens) {
  if (has_word(tokens, {"to"})) {
    if (status_ == 'I') return refuse("25P01", "ROLLBACK TO SAVEPOINT can only be used in transaction blocks");
    status_ = 'T';
    return reply{"ROLLBACK"};
  }
  const bool commits = std::exchange(status_, 'I') != 'E' && (tokens[0].is("commit") || tokens[0].is("end"));
  if (endings_) current_ = commits ? endings_->second : endings_->first;
  endings_.reset();
  return reply{.tag = commits ? "COMMIT" : "ROLLBACK", .closes_portals = true};
}

outcome<session_state::reply> session_state::set_variable(std::span<const token> tokens) {
  const reply done{tokens[0].is("set") ? "SET" : "RESET"};
  tokens = tokens.subspan(1);
  const bool is_local = !tokens.empty() && tokens[0].is("local");
  if (is_local || (!tokens.empty() && tokens[0].is("session"))) tokens = tokens.subspan(1);
  std::string name = take_variable_name(tokens);
  if (name == "transaction" || name == "characteristics")
    return check_isolation(tokens).transform([&] { return done; });
  if (name == "names") name = "client_encoding";
  if (name == "authorization") name = "role";
  if (!tokens.empty() && (tokens[0].is("=") || tokens[0].is("to"))) tokens = tokens.subspan(1);
  if (name.empty() || (done.tag == "SET" && tokens.empty())) return refuse("42601", "write SET name = value");
  std::optional<std::string> value;
  if (!tokens.empty() && !tokens[0].is("default") && !tokens[0].is("local")) {
    value.emplace();
    for (const token& one : tokens) value->append(one.content()).append(one.is(",") ? " " : "");
  }
  return assign(name, std::move(value), is_local).transform([&] { return done; });
}

outcome<void> session_state::assign(const std::string& name, std::optional<std::string> value, bool is_local) {
  if (!value && !current_.find(name)) return {};
  const std::string text = value ? *std::move(value) : initial_.find(name).value_or("");
  if (is_local && !endings_) return {};
  if (auto done = current_.set(name, text); !done) return done;
  return endings_ && !is_local ? endings_->second.set(name, text) : outcome<void>();
}

std::string session_state::fill_in_variables(std::string_view text, std::span<const token> tokens) const {
  std::string out;
  const char* copied = text.data();
  for (std::size_t i = 0; i < tokens.size(); ++i) {
    const auto at = [&](std::size_t distance) { return i + distance < tokens.size() ? tokens[i + distance] : token(); };
    const bool is_qualified = at(0).is("pg_catalog") && at(1).is(".");
    const std::size_t first = is_qualified ? 2 : 0;
    std::optional<std::string> value;
    std::size_t last = first;
    if (i > 0 && (tokens[i - 1].is(".") || tokens[i - 1].is("as"))) continue;
    if (at(first).is("current_setting") && at(first + 1).is("(") && at(first + 2).kind == token_kind::string &&
        at(first + 3).is(")")) {
      value = current_.find(sql::fold_case(at(first + 2).content()));
      last += 3;
    } else if (at(first).is("current_database") && at(first + 1).is("(") && at(first + 2).is(")")) {
      value = database_name;
      last += 2;
    } else if (at(first).is("current_catalog")) {
      value = database_name;
    } else if ((at(first).is("current_user") || at(first).is("session_user")) && !at(first + 1).is("(")) {
      value = user_;
    }
    if (!value) continue;
    // The macro keeps the column's name.
    out.append(copied, tokens[i].text.data())
        .append(fmt::format("moldau_{}({})", at(first).content(), sql::quote_text(*value)));
    i += last;
    copied = tokens[i].text.data() + tokens[i].text.size();
  }
  return out.append(copied, text.data() + text.size());
}

}  // namespace moldau::serve::postgres
