// The part of session.hpp that runs statements and sends their results.

#include <fmt/format.h>

#include <algorithm>

#include "sql/serve/copy/narrow_cells.hpp"
#include "sql/serve/postgres/parameters.hpp"
#include "sql/serve/postgres/session.hpp"
#include "sql/serve/postgres/types.hpp"

namespace moldau::serve::postgres {
namespace {

std::shared_ptr<const query_answer> make_shown_row(const std::string& name, const std::string& value) {
  auto out = std::make_shared<query_answer>();
  out->result.fields.push_back({.name = name == "timezone" ? "TimeZone" : name});
  sql::append_cell(out->result.rows.open_row(), value);
  out->result.rows.finish_row(1);
  return out;
}

}  // namespace

void session::portal::take_answer(std::shared_ptr<const query_answer> from) {
  answer = std::move(from);
  fields = answer->result.fields;
  columns.clear();
  for (std::size_t i = 0; i < fields.size(); ++i) columns.push_back({i, fields[i].name});
}

void session::portal::note_description() const {
  std::vector<std::uint32_t>& types = of->described.emplace();
  for (const lookup_plan::column& one : columns) types.push_back(to_column_type(fields[one.index]).oid);
}

bool session::portal::is_binary(std::size_t column) const {
  return !binary_columns.empty() && binary_columns[binary_columns.size() == 1 ? 0 : column];
}

std::stop_token session::begin_waiting() {
  running_ = std::stop_source();
  return running_.get_token();
}

rt::task<outcome<void>> session::describe_statement(portal& to) {
  statement& of = *to.of;
  if (of.tokens.empty()) co_return outcome<void>();
  if (of.is_command) {
    if (const auto name = session_state::find_shown_name(of.tokens)) to.take_answer(make_shown_row(*name, ""));
    co_return outcome<void>();
  }
  if (state_.status() == 'E') co_return std::unexpected(aborted_transaction);
  if (of.use.kind == query_use::action::fetch) co_return fetch_rows(to, true);
  if (of.may_be_lookup) {
    const result<table_state> table = co_await source_.open(std::string(of.lookup.table), false, begin_waiting());
    if (table && table->copy && of.lookup.resolve(table->copy->shape)) {
      to.copy = table->copy;
      to.fields = to.copy->shape.postgres_fields;
      to.columns = of.lookup.columns;
      for (std::size_t i = 0; i < of.lookup.key.size(); ++i) {
        const std::size_t number = of.lookup.key[i]->parameter;
        if (number > 0 && of.parameter_types.at(number - 1) == 0)
          of.parameter_types[number - 1] = to_column_type(to.fields[to.copy->shape.key_columns[i]]).oid;
      }
      if (!std::ranges::contains(of.parameter_types, 0U)) co_return outcome<void>();
    }
    if (!table && table.error().code == errc::cancelled) co_return std::unexpected(to_failure(table.error()));
  }
  const outcome<void> done = co_await ask_engine(to, true);
  for (std::size_t i = 0; done && i < of.parameter_types.size(); ++i) {
    if (of.parameter_types[i] == 0) of.parameter_types[i] = to_column_type(to.answer->result.parameters.at(i)).oid;
  }
  if (of.use.kind == query_use::action::declare) to.columns.clear();
  co_return done;
}

rt::task<outcome<void>> session::run(portal& to) {
  statement& of = *to.of;
  outcome<void> done;
  if (of.is_command) {
    done = run_command(to);
  } else if (state_.status() == 'E') {
    done = std::unexpected(aborted_transaction);
  } else if (of.use.kind == query_use::action::fetch) {
    done = fetch_rows(to, false);
  } else if (!of.tokens.empty()) {
    const bool waits = state_.variables().waits_for_writes();
    std::optional<table_state> table = of.may_be_lookup && !waits ? source_.find_open(of.lookup.table) : std::nullopt;
    if (of.may_be_lookup && !table) {
      result<table_state> opened = co_await source_.open(std::string(of.lookup.table), waits, begin_waiting());
      // The name may be one of the engine's own tables.
      const bool is_final = !opened && opened.error().code != errc::unknown_topic_or_partition &&
                            opened.error().code != errc::topic_authorization_failed;
      if (is_final) co_return std::unexpected(to_failure(opened.error()));
      if (opened) table = *std::move(opened);
    }
    if (!table || !look_up(to, *table)) done = co_await ask_engine(to, false);
    if (done && of.use.kind == query_use::action::declare) done = declare_cursor(to);
  }
  if (done) done = check_columns(to);
  to.has_run = done.has_value();
  // pgjdbc keeps the description of a prepared statement's first result.
  if (done && !of.described && to.of != spare_statement_) to.note_description();
  co_return done;
}

outcome<void> session::run_command(portal& to) {
  const settings before = state_.variables();
  auto reply = state_.run(to.of->tokens);
  if (!reply) return std::unexpected(std::move(reply).error());
  state_.variables().report(out_, &before);
  if (reply->row) to.take_answer(make_shown_row(reply->row->first, reply->row->second));
  if (reply->deallocated == "") {
    statements_.clear();
    statement_bytes_ = 0;
  } else if (reply->deallocated && !forget_statement(*reply->deallocated)) {
    return std::unexpected(find_statement(*reply->deallocated).error());
  }
  if (const std::vector<token>& tokens = to.of->tokens; tokens[0].is("close")) {
    const auto cursor = portals_.find(tokens.back().content());
    if (cursor != portals_.end() && &cursor->second != &to) portals_.erase(cursor);
  }
  must_close_portals_ |= reply->closes_portals;
  to.tag = std::move(reply->tag);
  return {};
}

bool session::find_rows(portal& to, const table_copy& in) const {
  const auto add_row = [&](const stored_row& row) {
    if (to.found.size() >= to.of->lookup.rows_max) return;
    if (!in.shape.has_source_types) return to.found.add(row.cells, 1);
    append_narrow_cells(to.found.open_row(), in.shape.postgres_fields, row.cells);
    to.found.finish_row(1);
  };
  // For an unreadable row, the engine's table has the error.
  if (key_.ends_with(',')) {
    const std::optional<commit_mark> mark = in.rows.look_up_all({.prefixes = {key_}}, add_row);
    return mark && !mark->unreadable;
  }
  bool is_readable = true;
  in.rows.look_up(key_, [&](const stored_row* row, const commit_mark& mark) {
    if (row != nullptr) add_row(*row);
    is_readable = row != nullptr || mark.check_key(key_).has_value();
  });
  return is_readable;
}

bool session::look_up(portal& to, const table_state& table) {
  lookup_plan& plan = to.of->lookup;
  if (!table.copy || !plan.resolve(table.copy->shape)) return false;
  const table_shape& shape = table.copy->shape;
  key_parts_.clear();
  for (const lookup_plan::condition* const condition : plan.key) {
    const result_kind part = shape.postgres_fields[shape.key_columns[key_parts_.size()]].kind;
    key_parts_.push_back(condition->constant);
    if (const std::size_t number = condition->parameter) {
      if (number > to.arguments.size() || !to.arguments[number - 1]) return false;
      key_parts_.back() = *to.arguments[number - 1];
      const std::uint32_t oid = to.of->parameter_types[number - 1];
      const type_entry* const type = find_type(oid);
      if (oid != 0 && (type == nullptr || type->oid != oid || !compares_exactly(type->kind, part))) return false;
    }
    // The engine knows the session's time zone, and that a timestamp's text may have a zone to ignore.
    const bool is_zoned = key_parts_.back().ends_with("+00") || key_parts_.back().ends_with('Z');
    if (part == result_kind::instant && !is_zoned && state_.variables().time_zone() != nullptr) return false;
    if ((part == result_kind::timestamp || part == result_kind::date) &&
        key_parts_.back().find_first_of("+-Z", 10) != std::string_view::npos)
      return false;
  }
  key_.clear();
  if (!shape.append_key(key_, key_parts_) || !find_rows(to, *table.copy)) return false;
  source_.count_lookup();
  to.copy = table.copy;
  to.fields = shape.postgres_fields;
  to.columns = plan.columns;
  if (table.warning) append_report(out_, "WARNING", {"01000", *table.warning});
  return true;
}

rt::task<outcome<void>> session::ask_engine(portal& to, bool only_describes) {
  const statement& of = *to.of;
  const settings& variables = state_.variables();
  query_request request{.text = state_.fill_in_variables(of.text, of.tokens),
                        .only_describes = only_describes,
                        .is_postgres = true,
                        .waits_for_writes = variables.waits_for_writes(),
                        .time_zone = variables.time_zone_name(),
                        .timeout_ms = variables.timeout_ms()};
  for (std::size_t i = 0; i < of.parameter_types.size(); ++i) {
    const std::uint32_t type = of.parameter_types[i];
    std::optional<std::string_view> value;
    if (!only_describes && to.arguments.at(i)) value = *to.arguments[i];
    result<std::string> literal = only_describes && type == 0 ? "" : to_literal(type, value);
    if (!literal) co_return std::unexpected(to_failure(literal.error()));
    request.arguments.push_back(*std::move(literal));
  }
  auto answer = co_await source_.query(std::move(request), begin_waiting());
  if (!answer) co_return std::unexpected(to_failure(answer.error()));
  if ((*answer)->result.fields.size() > INT16_MAX) co_return refuse(limit_exceeded, "the result has too many columns");
  to.take_answer(*std::move(answer));
  for (const std::string& warning : to.answer->warnings) {
    if (!only_describes) append_report(out_, "WARNING", {"01000", warning});
  }
  co_return outcome<void>();
}

outcome<void> session::check_columns(const portal& of) const {
  const auto type_of = [&](const lookup_plan::column& one) { return to_column_type(of.fields[one.index]).oid; };
  // A view may have been replaced, or a topic's sample may show other types now.
  if (of.of->described && !std::ranges::equal(*of.of->described, of.columns, {}, {}, type_of))
    return refuse(not_supported, "cached plan must not change result type");
  if (of.binary_columns.size() > 1 && of.binary_columns.size() != of.columns.size())
    return refuse(protocol_violation, "the number of result formats differs from that of the columns");
  return {};
}

void session::append_description(const portal& of) {
  if (of.columns.empty() || of.of->use.kind == query_use::action::copy) return append_empty_message(out_, 'n');
  const length_prefix message(out_, 'T');
  append_big_endian(out_, static_cast<std::int16_t>(of.columns.size()));
  for (std::size_t i = 0; i < of.columns.size(); ++i) {
    const column_type type = to_column_type(of.fields[of.columns[i].index]);
    append_string(out_, of.columns[i].name);
    // No table, and no column of one.
    out_.append(6, '\0');
    append_big_endian(out_, type.oid);
    append_big_endian(out_, type.size_bytes);
    append_big_endian(out_, type.modifier);
    append_big_endian<std::int16_t>(out_, of.is_binary(i) ? 1 : 0);
  }
}

rt::task<outcome<void>> session::send_rows(portal& from, std::size_t rows_max) {
  if (from.of->use.kind == query_use::action::copy) co_return co_await send_copy_data(from);
  const sql::row_batch& rows = from.answer ? from.answer->result.rows : from.found;
  const std::size_t end_row = std::min(rows.size(), from.end_row);
  const std::size_t count = std::min(end_row - from.next_row, rows_max == 0 ? SIZE_MAX : rows_max);
  for (const std::size_t end = from.next_row + count; from.next_row < end; ++from.next_row) {
    if (out_.size() >= flush_bytes) {
      has_ended_ = !co_await flush_();
      if (has_ended_) co_return refuse("08006", "the connection has ended");
    }
    cells_.clear();
    for (std::string_view rest = rows.row(from.next_row); !rest.empty();) cells_.push_back(sql::take_cell(rest));
    const length_prefix message(out_, 'D');
    append_big_endian(out_, static_cast<std::int16_t>(from.columns.size()));
    for (std::size_t i = 0; i < from.columns.size(); ++i) {
      const std::size_t index = from.columns[i].index;
      append_value(out_, from.fields[index], cells_[index], from.is_binary(i), state_.variables().time_zone());
    }
  }
  if (from.next_row < end_row) {
    append_empty_message(out_, 's');
    co_return outcome<void>();
  }
  const length_prefix message(out_, 'C');
  if (from.tag.empty()) append_integer(out_ += "SELECT ", static_cast<std::int64_t>(count));
  append_string(out_, from.tag);
  co_return outcome<void>();
}

}  // namespace moldau::serve::postgres
