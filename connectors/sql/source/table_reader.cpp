#include "sql/source/table_reader.hpp"

#include <algorithm>
#include <utility>

#include "common/sql/times.hpp"
#include "common/sql/url.hpp"
#include "sql/dialects/column_fit.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// Where an open cursor would hold writers up, it is closed after so many rows, and the query is asked again.
constexpr std::int64_t window_rows = 10'000;

/// The position of MariaDB's 0000-00-00: 3 January of the year 0, which lies before all real dates in any zone.
constexpr std::int64_t zero_date_us = -719'526 * us_per_day;

constexpr std::chrono::minutes unread_rows_interval{1};
constexpr std::chrono::seconds reported_wait{30};
constexpr std::string_view recent_rows_key = "moldau_recent_rows";
/// More than the clocks of a database and its clients differ, and less than the smallest offset of a time zone.
constexpr std::int64_t future_margin_us = 600'000'000;

/// The WHERE and ORDER BY of a mode, with its parameters.
struct criteria {
  std::string text;
  row parameters;
};

criteria criteria_for(const database& from, const read_options& options, const column& time_type,
                      const read_position& after, const read_bound& bound) {
  criteria out;
  const auto parameter = [&](value one) {
    out.parameters.push_back(std::move(one));
    return from.parameter(out.parameters.size());
  };
  const std::string number = options.by_number ? from.quoted(std::string_view(options.number_column)) : "";
  std::string time;
  for (const std::string& one : options.time_columns) {
    time += (time.empty() ? "" : ",") + from.time_expression(from.quoted(std::string_view(one)), time_type);
  }
  if (options.time_columns.size() > 1) time = "COALESCE(" + time + ")";
  // Without a position there is no lower bound: rows from before 1970 count too.
  if (options.by_time) {
    out.text = " WHERE " + time + " < " + parameter(from.time_parameter(bound.until_us, time_type));
    if (after.time_us) {
      const value since = from.time_parameter(*after.time_us, time_type);
      if (options.by_number && after.number) {
        // Rows of exactly the position's time come by their numbers.
        out.text += " AND ((" + time + " = " + parameter(since);
        out.text += " AND " + number + " > " + parameter(*after.number);
        out.text += ") OR " + time + " > " + parameter(since) + ")";
      } else {
        out.text += " AND " + time + " > " + parameter(since);
      }
    }
    out.text += " ORDER BY " + time + (options.by_number ? "," + number : "") + " ASC";
  } else if (options.by_number) {
    out.text = " WHERE " + number + (after.number ? " > " + parameter(*after.number) : " IS NOT NULL");
    if (!bound.numbers.empty()) out.text += " AND " + number + bound.numbers;
    out.text += " ORDER BY " + number + " ASC";
  }
  return out;
}

bool limits_rows(std::string_view suffix) {
  const std::string lower = lower_case(suffix);
  return lower.contains("limit") || lower.contains("fetch");
}

/// Returns the query in a form that a WHERE can follow: as a subquery, if it ends in a clause such as its own WHERE.
result<std::string> make_filterable(database& from, const std::string& query) {
  const auto tried = from.query(query + " WHERE 1 = 0", {}, 0);
  if (tried) return query;
  if (tried.error().code != not_possible) return std::unexpected(tried.error());
  std::string nested = "SELECT * FROM (" + query + "\n) polled";
  if (const auto again = from.query(nested + " WHERE 1 = 0", {}, 0); !again) return std::unexpected(again.error());
  // In a subquery, a limit would hide all later rows.
  std::string words = lower_case(query);
  std::ranges::replace_if(words, [](char one) { return one != '_' && (one < 'a' || one > 'z'); }, ' ');
  if (words.contains(" limit ") || words.contains(" fetch ")) {
    return fail(not_possible,
                "The query's limit would hide later rows. Move it to query.suffix. If it should apply first, write "
                "SELECT * FROM (...) q");
  }
  return nested;
}

}  // namespace

read_position read_position::from(const value& stored) {
  read_position out;
  if (const value* const number = stored.find("incrementing"); number != nullptr && !number->is_null()) {
    out.number = number->integer();
  }
  if (const value* const time = stored.find("timestamp"); time != nullptr && !time->is_null()) {
    out.time_us = microseconds_from_ms(time->integer()).value_or(time->integer() < 0 ? minus_infinity_us : infinity_us);
    // The nanoseconds are the whole fraction of the second.
    if (const value& nanos = stored["timestamp_nanos"]; !nanos.is_null() && !is_infinite(*out.time_us)) {
      out.time_us = floor_divide(time->integer(), 1000) * 1'000'000 + nanos.integer() % 1'000'000'000 / 1000;
    }
  }
  out.recent = stored[recent_rows_key].text();
  return out;
}

value read_position::stored() const {
  static const value incrementing("incrementing");
  if (number && !recent.empty()) return value::map({{incrementing, *number}, {recent_rows_key, recent}});
  if (number && !time_us) return value::map({{incrementing, *number}});
  std::vector<value::entry> out;
  if (time_us) out.emplace_back("timestamp_nanos", (*time_us % 1'000'000 + 1'000'000) % 1'000'000 * 1000);
  if (number) out.emplace_back(incrementing, *number);
  if (time_us) out.emplace_back("timestamp", floor_divide(*time_us, 1000));
  return out.empty() ? value() : value::map(out);
}

table_reader::table_reader(read_options options, table_name table, std::string query, read_position from)
    : options_(std::move(options)),
      table_(std::move(table)),
      query_(std::move(query)),
      position_(std::move(from)),
      recent_(std::exchange(position_.recent, {})) {
  // The user may have set another offset.
  if (!recent_.empty() && (!options_.has_reused_numbers || recent_.highest() != position_.number))
    recent_ = recent_rows();
}

void table_reader::reset() {
  cursor_.reset();
  recent_cursor_.reset();
  // Another server has other transactions.
  unsettled_.reset();
  // A row that is held back hasn't moved the position, so it comes again.
  held_.reset();
  is_described_ = false;
  has_more_ = false;
  is_round_over_ = false;
}

std::string table_reader::select_text(const database& from) const {
  return query_.empty() ? "SELECT * FROM " + from.quoted(table_) : query_;
}

result<void> table_reader::describe(const database& from, const std::vector<column>& columns) {
  if (!mapping_ || mapping_->columns() != columns) {
    mapping_.emplace(query_.empty() ? table_.name : std::string(), columns, options_.mapping);
  }
  const auto find = [&](const std::string& name, std::size_t& to) -> result<void> {
    const column* const found = find_column(columns, name);
    if (found == nullptr) return fail(table_changed, "The rows have no column " + name + ", which they are read by");
    to = static_cast<std::size_t>(found - columns.data());
    return {};
  };
  if (options_.by_number) MOLDAU_TRY(find(options_.number_column, number_index_));
  time_indexes_.resize(options_.time_columns.size());
  time_type_ = {.name = {}, .type = column_type::date};
  has_date_column_ = has_local_column_ = false;
  for (std::size_t i = 0; i < time_indexes_.size(); ++i) {
    MOLDAU_TRY(find(options_.time_columns[i], time_indexes_[i]));
    const column& one = columns[time_indexes_[i]];
    if ((one.type != column_type::timestamp && one.type != column_type::date) || one.dimensions > 0) {
      return bad_data("The column " + one.name + " is " + one.declared + ", no date or timestamp");
    }
    if (one.type == column_type::timestamp) time_type_.type = one.type;
    time_type_.has_zone = time_type_.has_zone || one.has_zone;
    has_date_column_ = has_date_column_ || one.type == column_type::date;
    has_local_column_ = has_local_column_ || !one.has_zone;
  }
  if (time_type_.has_zone && has_local_column_ && !from.mixes_time_types()) {
    return bad_data("The time columns mix TIMESTAMP with DATETIME or DATE, which needs a fixed offset as db.timezone");
  }
  is_described_ = true;
  return {};
}

/// The time before which no row can appear any more, late commits aside.
result<std::int64_t> table_reader::time_bound_us(database& from) const {
  MOLDAU_TRY_ASSIGN(const std::int64_t now_us, options_.clock ? result<std::int64_t>(options_.clock()) : from.now_us());
  std::int64_t until_us = now_us - std::min(options_.time_delay_ms, time_limit_us / 2000) * 1000;
  // Local times come twice when clocks are set back.
  if (has_local_column_) until_us = from.zone().settled_us(until_us);
  // Many columns and writers keep whole seconds, so later changes can still get the current one.
  if (!has_date_column_) return floor_divide(until_us, 1'000'000) * 1'000'000;
  const std::int64_t midnight_us = floor_divide(from.zone().to_local_us(until_us), us_per_day) * us_per_day;
  return time_type_.type == column_type::date ? midnight_us : from.zone().to_utc_us(midnight_us);
}

/// Runs the query with its LIMIT, only to learn the last row's time.
result<std::optional<std::int64_t>> table_reader::last_time_within_limit(database& from, const read_bound& bound) {
  const criteria where = criteria_for(from, options_, time_type_, position_, bound);
  MOLDAU_TRY_ASSIGN(const auto rows, from.query(select_text(from) + where.text + " " + options_.suffix,
                                                where.parameters, options_.batch_rows));
  MOLDAU_TRY(describe(from, rows->columns()));
  std::optional<std::int64_t> last;
  while (true) {
    MOLDAU_TRY_ASSIGN(const row one, rows->next());
    if (one.empty()) return last;
    MOLDAU_TRY_ASSIGN(const read_position here, position_of(from, one));
    last = here.time_us;
  }
}

result<void> table_reader::compare_with_highest_number(database& from) {
  if (!position_.number) return {};
  const std::string number = from.quoted(std::string_view(options_.number_column));
  MOLDAU_TRY_ASSIGN(const auto rows,
                    from.query(select_text(from) + " WHERE " + number + " >= " + from.parameter(1) + " LIMIT 1",
                               {value(*position_.number)}, 0));
  MOLDAU_TRY_ASSIGN(const row found, rows->next());
  if (!found.empty()) return {};
  shortfall_ = "the table has no " + options_.number_column + " of " + std::to_string(*position_.number) +
               " or more, which is the connector's offset. New rows up to that number are skipped. If the database was "
               "restored, stop the connector and lower its offset with 'moldau connect offsets'";
  return {};
}

result<void> table_reader::check_unread_rows(database& from) {
  const auto now = std::chrono::steady_clock::now();
  if (now < next_check_ || !is_described_ || (!options_.by_time && !options_.by_number)) return {};
  next_check_ = now + unread_rows_interval;
  const auto has_row = [&](const std::string& condition, const row& parameters) -> result<bool> {
    MOLDAU_TRY_ASSIGN(const auto rows,
                      from.query(select_text(from) + " WHERE " + condition + " LIMIT 1", parameters, 0));
    const result<row> found = rows->next();
    if (!found && found.error().code != row_refused) return std::unexpected(found.error());
    return !found || !found->empty();
  };
  const std::vector<column>& columns = mapping_->columns();
  std::string nulls;
  bool may_be_null = true;
  for (const std::size_t index : options_.by_time ? time_indexes_ : std::vector{number_index_}) {
    nulls += (nulls.empty() ? "" : " AND ") + from.quoted(std::string_view(columns[index].name)) + " IS NULL";
    may_be_null = may_be_null && columns[index].is_nullable;
  }
  MOLDAU_TRY_ASSIGN(const bool has_nulls, may_be_null ? has_row(nulls, {}) : result<bool>(false));
  if (has_nulls && options_.refuses_nulls) {
    return bad_data("Rows with " + nulls +
                    " can't be read. Give them a value, or leave them out with validate.non.null=false");
  }
  unread_rows_ = has_nulls ? "rows with " + nulls + " aren't read. Give them a value" : "";
  if (has_nulls || !options_.by_time || !has_local_column_ || time_type_.type != column_type::timestamp) return {};
  MOLDAU_TRY_ASSIGN(const std::int64_t until_us, time_bound_us(from));
  const std::string& name = options_.time_columns.front();
  MOLDAU_TRY_ASSIGN(
      const bool has_future_rows,
      has_row(from.time_expression(from.quoted(std::string_view(name)), time_type_) + " > " + from.parameter(1),
              {from.time_parameter(
                  until_us + future_margin_us + (std::min(options_.time_delay_ms, time_limit_us / 2000) * 1000),
                  time_type_)}));
  if (has_future_rows) {
    unread_rows_ = "some rows have a time in the future in " + name +
                   ", and aren't read until then. If the column holds local times, set db.timezone to their zone";
  }
  return {};
}

bool table_reader::orders_commits(const database& from) const {
  return options_.waits_for_transactions && from.has_concurrent_writers() && (options_.by_time || options_.by_number);
}

result<read_bound> table_reader::choose_bound(database& from) const {
  read_bound out;
  if (options_.by_time) {
    MOLDAU_TRY_ASSIGN(out.until_us, time_bound_us(from));
  } else if (orders_commits(from)) {
    const std::string number = from.quoted(std::string_view(options_.number_column));
    const std::string rows = query_.empty() ? from.quoted(table_) : "(" + query_ + "\n) polled";
    MOLDAU_TRY_ASSIGN(const auto found, from.query("SELECT max(" + number + ") FROM " + rows, {}, 0));
    MOLDAU_TRY_ASSIGN(const row highest, found->next());
    // `position_of` refuses any other value.
    const std::optional<std::int64_t> whole = whole_number(number_text(highest.at(0)).value_or(""));
    if (whole) out.numbers = " <= " + std::to_string(*whole);
    if (highest[0].is_null()) out.numbers = " IS NULL";
  }
  return out;
}

result<bool> table_reader::is_settled(database& from, read_bound& bound, bool is_new) const {
  // A row may get the time at which its transaction began, long before that writes. It gets its number when it is
  // written.
  MOLDAU_TRY_ASSIGN(const std::vector<std::string> open, from.open_transactions(!options_.by_time));
  if (is_new) bound.transactions = open;
  std::erase_if(bound.transactions, [&](const std::string& one) { return !std::ranges::contains(open, one); });
  if (!bound.transactions.empty()) return false;
  std::vector<std::string> names = options_.time_columns;
  if (options_.by_number) names.push_back(options_.number_column);
  const criteria where = criteria_for(from, options_, time_type_, position_, bound);
  MOLDAU_TRY_ASSIGN(const bool is_changing,
                    from.has_uncommitted_rows(select_text(from) + where.text, where.parameters, names));
  return !is_changing;
}

result<std::optional<read_bound>> table_reader::find_settled_bound(database& from) {
  const auto now = std::chrono::steady_clock::now();
  if (unsettled_) {
    MOLDAU_TRY_ASSIGN(const bool has_settled, is_settled(from, *unsettled_, false));
    if (!has_settled && now - unsettled_since_ >= reported_wait) {
      const std::vector<std::string>& open = unsettled_->transactions;
      unread_rows_ = "new rows wait for an open transaction" + (open.empty() ? "" : " of " + open.front()) +
                     ", which may commit earlier ones. End it, or accept such losses with wait.for.transactions=false";
      has_reported_wait_ = true;
    }
    if (!has_settled) return std::nullopt;
    if (std::exchange(has_reported_wait_, false)) unread_rows_ = "";
  }
  std::optional<read_bound> settled = std::exchange(unsettled_, std::nullopt);
  MOLDAU_TRY_ASSIGN(read_bound newest, choose_bound(from));
  MOLDAU_TRY_ASSIGN(const bool is_newest_settled,
                    orders_commits(from) ? is_settled(from, newest, true) : result<bool>(true));
  if (is_newest_settled) return newest;
  unsettled_ = std::move(newest);
  unsettled_since_ = now;
  return settled;
}

result<void> table_reader::follow_reused_numbers(database& from) {
  if (recent_.empty()) return {};
  const std::string number = from.quoted(std::string_view(options_.number_column));
  MOLDAU_TRY_ASSIGN(recent_cursor_,
                    from.query(select_text(from) + " WHERE " + number + " BETWEEN " + from.parameter(1) + " AND " +
                                   from.parameter(2) + " ORDER BY " + number + " DESC",
                               {value(recent_.lowest()), value(recent_.highest())}, 1));
  MOLDAU_TRY(describe(from, recent_cursor_->columns()));
  // If none of them is left, any row of the table may be new.
  std::optional<std::int64_t> unchanged;
  while (!unchanged) {
    MOLDAU_TRY_ASSIGN(row one, recent_cursor_->next());
    if (one.empty()) break;
    MOLDAU_TRY_ASSIGN(const read_position here, position_of(from, one));
    MOLDAU_TRY_ASSIGN(const value made, mapping_->apply(std::move(one)));
    if (recent_.has(here.number.value(), made)) unchanged = here.number;
  }
  recent_.forget_after(unchanged);
  position_.number = unchanged;
  return {};
}

result<void> table_reader::begin(database& from) {
  MOLDAU_TRY(from.update_session_zone());
  if (!is_described_ && !query_.empty() && (options_.by_number || options_.by_time)) {
    MOLDAU_TRY_ASSIGN(query_, make_filterable(from, query_));
  }
  if (!is_described_ && options_.by_number && !options_.by_time && recent_.empty()) {
    MOLDAU_TRY(compare_with_highest_number(from));
  }
  if (options_.by_time && !is_described_) {
    MOLDAU_TRY_ASSIGN(const auto none, from.query(select_text(from) + " WHERE 1 = 0", {}, 0));
    MOLDAU_TRY(describe(from, none->columns()));
  }
  MOLDAU_TRY(follow_reused_numbers(from));
  MOLDAU_TRY_ASSIGN(std::optional<read_bound> bound, find_settled_bound(from));
  if (!bound) return {};
  std::string suffix = options_.suffix;
  // A LIMIT could cut a group of equal times, whose other rows would never be read. End after that group instead.
  if (options_.by_time && !options_.by_number && limits_rows(suffix)) {
    MOLDAU_TRY_ASSIGN(const auto last_us, last_time_within_limit(from, *bound));
    if (last_us) {
      if (!is_infinite(*last_us)) bound->until_us = *last_us + (time_type_.type == column_type::date ? us_per_day : 1);
      suffix.clear();
    }
  }
  const column compared_as = time_type_;
  const criteria where = criteria_for(from, options_, time_type_, position_, *bound);
  MOLDAU_TRY_ASSIGN(cursor_, from.query(select_text(from) + where.text + (suffix.empty() ? "" : " " + suffix),
                                        where.parameters, options_.batch_rows));
  read_rows_ = 0;
  cursor_start_ = position_;
  MOLDAU_TRY(describe(from, cursor_->columns()));
  if (options_.by_time && time_type_ != compared_as)
    return fail(table_changed, "The type of a time column has changed");
  return {};
}

result<read_position> table_reader::position_of(const database& from, const row& one) const {
  read_position out;
  if (options_.by_number && !one[number_index_].is_null()) {
    const value& number = one[number_index_];
    if (number.kind() >= value_kind::int8 && number.kind() <= value_kind::int64) {
      out.number = number.integer();
    } else if (number.kind() == value_kind::decimal || number.kind() == value_kind::float64) {
      out.number = whole_number(number_text(number).value_or(""));
    }
    // Text sorts differently, and an offset can't hold a fraction.
    if (!out.number)
      return bad_data("The incrementing column " + options_.number_column + " holds a value that is no 64-bit integer");
  }
  for (const std::size_t index : time_indexes_) {
    if (one[index].is_null()) continue;
    out.time_us = one[index].integer();
    if (one[index].kind() != value_kind::date) break;
    // A date's position is its midnight: in UTC, unless it is compared with timestamps.
    out.time_us = microseconds_from_ms(one[index].integer() * (us_per_day / 1000)).value_or(minus_infinity_us);
    if (time_type_.type != column_type::date && !is_infinite(*out.time_us))
      out.time_us = from.zone().to_utc_us(*out.time_us);
    break;
  }
  // The query returns no null times, so this is a zero date. All such rows share one position, whatever their numbers.
  if (options_.by_time && !out.time_us) return read_position{.number = std::nullopt, .time_us = zero_date_us};
  return out;
}

void table_reader::release_held(bool is_position_complete) {
  if (!held_) return;
  if (is_position_complete) position_ = held_position_;
  if (is_position_complete && options_.has_reused_numbers) recent_.add(position_.number.value(), held_->value);
  held_->source_offset = position_.stored();
  ready_.push_back(*std::move(held_));
  held_.reset();
}

result<void> table_reader::read(database& from) {
  const bool has_position = options_.by_number || options_.by_time;
  const bool has_window = from.cursors_block_writers() && has_position;
  while (static_cast<std::int64_t>(ready_.size()) < options_.batch_rows || has_window) {
    MOLDAU_TRY_ASSIGN(row one, cursor_->next());
    if (one.empty()) {
      // A query whose last row has the position that it began after would return that row for ever.
      if (held_ && has_position && held_position_ == cursor_start_) {
        return bad_data(
            "The database compares the position columns differently than it returns them, so rows would be repeated");
      }
      const bool has_last_row = held_.has_value();
      release_held(true);
      if (has_last_row && !recent_.empty()) {
        ready_.back().source_offset = read_position{position_.number, std::nullopt, recent_.text()}.stored();
      }
      cursor_.reset();
      has_more_ = false;
      return {};
    }
    MOLDAU_TRY_ASSIGN(const read_position here, position_of(from, one));
    const bool is_new_position = held_ && here != held_position_;
    release_held(is_new_position);
    if (has_window && read_rows_ >= window_rows && is_new_position) {
      // This row comes first in the next query.
      cursor_.reset();
      has_more_ = true;
      return {};
    }
    ++read_rows_;
    MOLDAU_TRY_ASSIGN(value made, mapping_->apply(std::move(one)));
    held_ = record{.value_schema = made.type(), .value = std::move(made)};
    held_position_ = here;
  }
  return {};
}

result<std::vector<record>> table_reader::next(database& from) {
  if (refusal_ && ready_.empty()) return std::unexpected(*std::exchange(refusal_, std::nullopt));
  // Rows that were read before an error came go out first.
  while (ready_.empty()) {
    if (!cursor_) {
      if (is_round_over_ && !has_more_) {
        // A server that refuses the check's query is still read.
        if (const result<void> checked = check_unread_rows(from);
            !checked && (checked.error().retriable() || checked.error().code == row_refused)) {
          return std::unexpected(checked.error());
        }
        is_round_over_ = false;
        return std::vector<record>();
      }
      MOLDAU_TRY(begin(from));
      if (!cursor_) return std::vector<record>();
    }
    const result<void> got = read(from);
    recent_cursor_.reset();
    if (!got) {
      if (ready_.empty() || got.error().code != row_refused) return std::unexpected(got.error());
      // Deliver the rows before a refused one. The next call reports it.
      refusal_ = got.error();
      break;
    }
    if (!cursor_ && !has_more_) is_round_over_ = true;
  }
  std::vector<record> out;
  while (!ready_.empty() && static_cast<std::int64_t>(out.size()) < options_.batch_rows) {
    out.push_back(std::move(ready_.front()));
    ready_.pop_front();
  }
  return out;
}

}  // namespace moldau::connectors::sql
