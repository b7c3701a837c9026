#include "sql/serve/postgres/session.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "sql/serve/postgres/parameters.hpp"
#include "sql/serve/postgres/types.hpp"
#include "sql/serve/query/literals.hpp"

namespace moldau::serve::postgres {
namespace {

constexpr std::size_t statements_bytes_max = std::size_t{16} << 20U;
/// PostgreSQL's type `unknown`.
constexpr std::uint32_t open_type = 705;
constexpr std::uint32_t oid_array_type = 1028;

std::unexpected<failure> malformed_message() {
  return refuse(protocol_violation, "the message is malformed");
}

/// The format of one of several values, from a list that has none, one for all, or one for each.
bool is_binary_format(std::string_view formats, std::size_t index) {
  return !formats.empty() && formats[formats.size() == 2 ? 1 : (2 * index) + 1] != 0;
}

}  // namespace

outcome<void> session::statement::parse() {
  split_tokens(text, tokens);
  while (!tokens.empty() && tokens.back().is(";")) tokens.pop_back();
  may_be_lookup = lookup.parse(tokens);
  is_command = !may_be_lookup && !tokens.empty() && session_state::is_command(tokens);
  parameter_types.clear();
  described.reset();
  use.kind = query_use::action::send;
  if (may_be_lookup || is_command) return {};
  auto parsed = query_use::parse(tokens);
  if (!parsed) return std::unexpected(std::move(parsed).error());
  use = *std::move(parsed);
  if (!use.query.empty()) split_tokens(text = std::exchange(use.query, {}), tokens);
  return {};
}

void session::portal::close() {
  of.reset();
  has_run = false;
  answer.reset();
  copy.reset();
  found.clear();
  fields = {};
  columns.clear();
  binary_columns.clear();
  next_row = 0;
  end_row = SIZE_MAX;
  tag.clear();
}

rt::task<bool> session::handle(message next) {
  if (next.type == 'X') co_return false;
  if (skips_to_sync_ && next.type != 'S') co_return true;
  body_reader in(next.body);
  outcome<void> done;
  if (next.type == 'B') {
    done = co_await bind(in);
  } else if (next.type == 'E') {
    done = co_await execute(in);
  } else if (next.type == 'D') {
    done = co_await describe(in);
  } else if (next.type == 'P') {
    done = parse(in);
  } else if (next.type == 'C') {
    done = close(in);
  } else if (next.type == 'Q') {
    const std::string_view text = in.take_string();
    if (!in.is_complete()) done = malformed_message();
    if (done) done = co_await run_script(text);
  } else if (next.type != 'S' && next.type != 'H') {
    append_report(out_, "FATAL",
                  {protocol_violation, fmt::format("messages of type {} aren't supported", int{next.type})});
    co_return false;
  }
  if (has_ended_) co_return false;
  if (!done) {
    const bool is_fatal = done.error().state == "28P01";
    append_report(out_, is_fatal ? "FATAL" : "ERROR", done.error());
    if (is_fatal) co_return false;
    state_.note_error();
    skips_to_sync_ = true;
  }
  if (next.type == 'S' || next.type == 'Q') finish_request();
  co_return true;
}

void session::finish_request() {
  skips_to_sync_ = false;
  if (std::exchange(must_close_portals_, false) || state_.status() == 'I') {
    portals_.clear();
    unnamed_portal_.close();
  }
  const length_prefix ready(out_, 'Z');
  out_ += state_.status();
}

rt::task<outcome<void>> session::run_script(std::string_view text) {
  unnamed_statement_.reset();
  script_.clear();
  // Most scripts have one statement, which needs no second pass.
  const std::size_t first_end = text.find(';');
  if (first_end != std::string_view::npos && text.find_first_not_of("; \n", first_end) != std::string_view::npos)
    split_tokens(text, script_);
  std::erase_if(script_, [](const token& one) { return !one.is(";"); });
  bool is_empty = true;
  const char* start = text.data();
  for (std::size_t i = 0; i <= script_.size(); ++i) {
    const char* const end = i < script_.size() ? script_[i].text.data() : text.data() + text.size();
    portal& to = unnamed_portal_;
    to.close();
    if (spare_statement_.use_count() != 1) spare_statement_ = std::make_shared<statement>();
    to.of = spare_statement_;
    to.of->text.assign(start, end);
    start = end + (i < script_.size() ? 1 : 0);
    outcome<void> done = to.of->parse();
    if (!done) co_return done;
    to.arguments.clear();
    if (to.of->tokens.empty()) continue;
    is_empty = false;
    done = co_await run(to);
    if (!done) co_return done;
    if (!to.columns.empty() && to.of->use.kind != query_use::action::copy) append_description(to);
    done = co_await send_rows(to, 0);
    if (!done) co_return done;
  }
  unnamed_portal_.close();
  if (is_empty) append_empty_message(out_, 'I');
  co_return outcome<void>();
}

outcome<void> session::parse(body_reader in) {
  const std::string_view name = in.take_string();
  const std::string_view text = in.take_string();
  const std::string_view types = in.take_bytes(std::size_t{in.take<std::uint16_t>()} * 4);
  if (!in.is_complete()) return malformed_message();
  if (statements_.contains(name)) return refuse("42P05", fmt::format("prepared statement \"{}\" already exists", name));
  if (name.empty()) unnamed_statement_.reset();
  if (name.empty() && spare_statement_.use_count() != 1) spare_statement_ = std::make_shared<statement>();
  const std::shared_ptr<statement> added = name.empty() ? spare_statement_ : std::make_shared<statement>();
  added->text = text;
  if (auto parsed = added->parse(); !parsed) return parsed;
  for (body_reader each(types); !each.is_complete();) {
    const auto type = each.take<std::uint32_t>();
    added->parameter_types.push_back(type == open_type ? 0 : type);
  }
  for (const token& one : added->tokens) {
    if (one.is(";")) return refuse("42601", "cannot insert multiple commands into a prepared statement");
    if (one.parameter_number() > added->parameter_types.size()) added->parameter_types.resize(one.parameter_number());
    // The engine takes an oid for a BIGINT. asyncpg would ask for that array's type with this very query.
    const std::span cast(&one + 1, std::to_address(added->tokens.cend()));
    if (one.parameter_number() > 0 && cast.size() >= 3 && cast[0].is("::") && cast[1].is("oid") && cast[2].is("["))
      added->parameter_types[one.parameter_number() - 1] = oid_array_type;
  }
  if (name.empty()) {
    unnamed_statement_ = added;
  } else {
    if (statement_bytes_ + name.size() + added->size_bytes() > statements_bytes_max)
      return refuse(limit_exceeded, "the session has too many prepared statements; close some");
    statement_bytes_ += name.size() + added->size_bytes();
    statements_.emplace(name, added);
  }
  append_empty_message(out_, '1');
  return {};
}

bool session::forget_statement(std::string_view name) {
  const auto found = statements_.find(name);
  if (found == statements_.end()) return false;
  statement_bytes_ -= name.size() + found->second->size_bytes();
  statements_.erase(found);
  return true;
}

outcome<std::shared_ptr<session::statement>> session::find_statement(std::string_view name) const {
  if (name.empty() && unnamed_statement_) return unnamed_statement_;
  if (const auto found = statements_.find(name); found != statements_.end()) return found->second;
  return refuse("26000", fmt::format("prepared statement \"{}\" does not exist", name));
}

outcome<session::portal*> session::find_portal(std::string_view name) {
  if (name.empty() && unnamed_portal_.of) return &unnamed_portal_;
  if (const auto found = portals_.find(name); found != portals_.end()) return &found->second;
  return refuse("34000", fmt::format("portal \"{}\" does not exist", name));
}

rt::task<outcome<void>> session::bind(body_reader in) {
  const std::string_view name = in.take_string();
  const auto of = find_statement(in.take_string());
  if (!of) co_return std::unexpected(of.error());
  const std::string_view formats = in.take_bytes(std::size_t{in.take<std::uint16_t>()} * 2);
  const std::size_t count = in.take<std::uint16_t>();
  const std::vector<std::uint32_t>& types = (*of)->parameter_types;
  if (count != types.size())
    co_return refuse(protocol_violation, fmt::format("the statement needs {} parameters, not {}", types.size(), count));
  if (formats.size() > 2 && formats.size() != 2 * count) co_return malformed_message();
  if (portals_.contains(name)) co_return refuse("42P03", fmt::format("portal \"{}\" already exists", name));
  if (!name.empty() && portals_.size() >= portals_max) co_return refuse(limit_exceeded, "too many portals are open");
  portal named;
  portal& to = name.empty() ? unnamed_portal_ : named;
  to.close();
  to.arguments.resize(count);
  for (std::size_t i = 0; i < count; ++i) {
    const std::optional<std::string_view> value = in.take_value();
    if (in.has_failed()) co_return malformed_message();
    if (!value) {
      to.arguments[i].reset();
      continue;
    }
    // A plain text takes its type from its place in the query, but DuckDB can't read these two forms.
    if (types[i] == 0 && (is_binary_format(formats, i) || value->starts_with('{') || is_zoned_date(*value)) &&
        !(*of)->is_command) {
      portal described{.of = *of};
      const outcome<void> done = co_await describe_statement(described);
      if (!done) co_return done;
    }
    std::string& text = to.arguments[i] ? *to.arguments[i] : to.arguments[i].emplace();
    text = is_binary_format(formats, i) ? std::string_view() : *value;
    if (!is_binary_format(formats, i)) continue;
    if (const auto done = append_parameter_text(text, types[i], *value); !done)
      co_return refuse("22P03", done.error().message);
  }
  for (std::size_t left = in.take<std::uint16_t>(); left > 0; --left)
    to.binary_columns.push_back(in.take<std::uint16_t>() != 0);
  if (!in.is_complete()) co_return malformed_message();
  to.of = *of;
  if (!name.empty()) portals_.emplace(name, std::move(named));
  append_empty_message(out_, '2');
  co_return outcome<void>();
}

rt::task<outcome<void>> session::describe(body_reader in) {
  const auto kind = in.take<char>();
  const std::string_view name = in.take_string();
  if (!in.is_complete() || (kind != 'S' && kind != 'P')) co_return malformed_message();
  if (kind == 'P') {
    const auto found = find_portal(name);
    if (!found) co_return std::unexpected(found.error());
    portal& of = **found;
    // Only the result has its types for certain. A command must wait for its Execute.
    outcome<void> done;
    if (of.of->is_command && !of.has_run) done = co_await describe_statement(of);
    if (!of.of->is_command && !of.has_run) done = co_await run(of);
    if (done) append_description(of);
    co_return done;
  }
  const auto found = find_statement(name);
  if (!found) co_return std::unexpected(found.error());
  portal described{.of = *found};
  const outcome<void> done = co_await describe_statement(described);
  if (!done) co_return done;
  {
    const length_prefix message(out_, 't');
    append_big_endian(out_, static_cast<std::uint16_t>(described.of->parameter_types.size()));
    for (const std::uint32_t type : described.of->parameter_types) append_big_endian(out_, type);
  }
  append_description(described);
  described.note_description();
  co_return done;
}

rt::task<outcome<void>> session::execute(body_reader in) {
  const auto found = find_portal(in.take_string());
  const auto rows_max = in.take<std::int32_t>();
  if (!in.is_complete()) co_return malformed_message();
  if (!found) co_return std::unexpected(found.error());
  portal& from = **found;
  if (from.of->tokens.empty()) {
    append_empty_message(out_, 'I');
    co_return outcome<void>();
  }
  outcome<void> done;
  if (!from.has_run) done = co_await run(from);
  if (done) done = co_await send_rows(from, static_cast<std::size_t>(std::max(rows_max, 0)));
  co_return done;
}

outcome<void> session::close(body_reader in) {
  const auto kind = in.take<char>();
  const std::string_view name = in.take_string();
  if (!in.is_complete() || (kind != 'S' && kind != 'P')) return malformed_message();
  if (kind == 'S') {
    if (name.empty()) unnamed_statement_.reset();
    forget_statement(name);
  } else if (const auto found = portals_.find(name); found != portals_.end()) {
    portals_.erase(found);
  } else if (name.empty()) {
    unnamed_portal_.close();
  }
  append_empty_message(out_, '3');
  return {};
}

}  // namespace moldau::serve::postgres
