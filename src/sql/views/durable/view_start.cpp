#include <fmt/format.h>

#include <algorithm>
#include <unordered_set>
#include <utility>

#include "sql/query/enum_lists.hpp"
#include "sql/query/partition_reader.hpp"
#include "sql/query/source_types.hpp"
#include "sql/query/view_table.hpp"
#include "sql/records/view_header.hpp"
#include "sql/views/durable/committer.hpp"
#include "sql/views/durable/durable_view.hpp"
#include "sql/views/durable/status_writer.hpp"
#include "sql/views/durable/view_topics.hpp"
#include "sql/views/runner/copied_topics.hpp"
#include "sql/views/runner/input_cuts.hpp"
#include "sql/views/runner/replacement.hpp"
#include "sql/views/runner/step_decoder.hpp"
#include "sql/views/runner/value_kinds.hpp"
#include "sql/views/runner/wider_types.hpp"

namespace moldau::views {
namespace {

std::string make_view_header(const std::string& name, const plan& of, std::span<const sql::result_column> outputs) {
  records::view_types types{.name = name, .value = connect::schema::structure()};
  for (std::size_t i = 0; i < outputs.size(); ++i) {
    const std::string& type = of.columns.at(i).type;
    connect::schema field = sql::is_enum_type(type) ? sql::make_enum_or_list_schema(type) : outputs[i].schema;
    if (const std::string_view source_type = sql::read_source_comment(type); !source_type.empty())
      field = field.parameter(values::postgres_type_parameter, source_type);
    types.value = types.value.field(outputs[i].name, field);
  }
  if (of.key != key_kind::none) types.key = connect::schema::structure();
  for (const std::size_t index : of.key_columns)
    types.key = types.key.field(outputs[index].name, outputs[index].schema);
  if (types.key && types.key.field_count() == 0) types.key = types.key.field("_id", connect::schema::string());
  return records::write_view_header(types);
}

std::size_t count_json_parts(const sql::column& of) {
  std::size_t out = of.kind == sql::type_kind::json ? 1 : 0;
  for (const sql::column& child : of.children) out += count_json_parts(child);
  return out;
}

/// The change of the columns that a query reads. `mixed` means that values of different kinds have made one JSON.
enum class type_change : std::uint8_t { none, wider, mixed };

type_change compare_types(const definition& before, const definition& after) {
  type_change out = type_change::none;
  for (std::size_t i = 0; i < std::min(before.inputs.size(), after.inputs.size()); ++i) {
    const std::vector<sql::column>& columns = after.inputs[i].layout->columns;
    for (const std::size_t index : before.plan.inputs[i].columns) {
      const sql::column& was = before.inputs[i].layout->columns.at(index);
      const auto now = std::ranges::find(columns, was.name, &sql::column::name);
      // A star has selected a column that its table has dropped.
      if (now != columns.end() && now->history.presence != was.history.presence) out = type_change::wider;
      if (now != columns.end() &&
          sql::enum_type_of(sql::item_or_self(*now)) != sql::enum_type_of(sql::item_or_self(was)))
        out = type_change::wider;
      if (now != columns.end() && takes_quoted_numbers(*now) && !takes_quoted_numbers(was)) out = type_change::wider;
      if (now == columns.end() || sql::type_text(*now) == sql::type_text(was)) continue;
      if (count_json_parts(*now) > count_json_parts(was)) return type_change::mixed;
      out = type_change::wider;
    }
  }
  return out;
}

/// Counts the rows that a series of changes leaves.
struct row_counter {
  void add(std::string_view key, bool has_row) {
    const std::size_t digest = std::hash<std::string_view>()(key);
    if (has_row) {
      keys.insert(digest);
    } else {
      keys.erase(digest);
    }
  }

  std::unordered_set<std::size_t> keys;
};

class view_start {
 public:
  view_start(const durable_options& options, client::admin admin)
      : options_(options),
        state_topic_(sql::view_state_topic(options.name)),
        admin_(std::move(admin)),
        reads_({.consumer = options.loop.consumer,
                .registry = options.registry,
                .on_warning = options.warn,
                .wall_ms = options.loop.wall_ms},
               options.loop.stop),
        loop_(options.loop),
        request_{options.name, options.query, options.revision, options.discarded_ms, options.discarded_columns_ms} {
    loop_.warn = options.warn;
    loop_.name = options.name;
  }

  /// After a `run` that has succeeded: whether the view must run again, with wider types or to skip a record.
  [[nodiscard]] bool needs_restart() const { return needs_restart_; }

  /// Tells the view's readers that it has stopped, unless another owner runs it.
  void publish_failure(const error& why) {
    if (why.retriable() || why.code == errc::producer_fenced || why.code == errc::cancelled) return;
    if (const auto topic = describe_topic(admin_, state_topic_); !topic || !*topic) return;
    if (const auto owns = check_still_owner(); !owns && owns.error().code == errc::producer_fenced) return;
    publish_problem("has stopped: " + why.message);
  }

  /// Tells the view's readers that it is paused or deleted, if this process has run it.
  void publish_stop() {
    const std::string cause = options_.describe_stop();
    if (!status_ || cause.empty()) return;
    // The record would create a deleted state topic again.
    if (const auto topic = describe_topic(admin_, state_topic_); topic && *topic) publish_problem(cause);
  }

  result<void> run() {
    needs_restart_ = false;
    MOLDAU_TRY(check_dead_letter_topic(admin_, options_.dead_letter_topic));
    MOLDAU_TRY_ASSIGN(const auto existing, describe_topic(admin_, state_topic_));
    if (!existing) {
      // A view that is refused leaves no topic behind.
      MOLDAU_TRY(define_or_wait(nullptr));
      MOLDAU_TRY(check_build(reads_, admin_, std::nullopt, request_, *defined_));
    }
    MOLDAU_TRY_ASSIGN(const auto state_topic,
                      ensure_topic(admin_, describe_state_topic(options_.name), defined_ ? &*defined_ : nullptr));
    if (options_.was_owner) MOLDAU_TRY(check_still_owner());
    MOLDAU_TRY_ASSIGN(client::producer producer, fence_former_owner());
    MOLDAU_TRY_ASSIGN(auto stored,
                      read_stored_view(reads_, admin_, options_.name, client::isolation::read_uncommitted));
    if (stored && stored->progress.owner != options_.owner) MOLDAU_TRY(claim(producer, stored->progress));
    MOLDAU_TRY_ASSIGN(const sql::view_status status, sql::read_view_status(reads_, admin_, options_.name));
    MOLDAU_TRY(open_status(status));
    if (!status.problem.empty()) MOLDAU_TRY(status_->publish(""));
    MOLDAU_TRY_ASSIGN(const bool has_new_definition, choose_definition(stored));
    auto& [view, start, previous] = *stored;
    MOLDAU_TRY(check_topic_names(view));
    if (!options_.dead_letter_topic.empty())
      MOLDAU_TRY(ensure_topic(admin_, {.name = options_.dead_letter_topic}, &view));

    local_store store({.folder = options_.state_folder,
                       .memory_bytes = options_.cache_bytes,
                       .warn = options_.warn,
                       .wall_ms = options_.loop.wall_ms});
    MOLDAU_TRY_ASSIGN(const sql::offset_range changelog, list_range(admin_, {state_topic_, changelog_partition}));
    MOLDAU_TRY(restore(store, state_topic.id, changelog));
    prefixed_state state(store, operator_prefix(start.generation));
    MOLDAU_TRY_ASSIGN(dataflow operators, dataflow::open(view.plan, state, options_.limits));
    committer output({options_, view, previous.get(), admin_, producer, reads_, store, *status_},
                     make_view_header(options_.name, view.plan, operators.outputs()), state_topic.id, start);
    MOLDAU_TRY(output.check_own_topics());
    MOLDAU_TRY(output.begin(has_new_definition));
    if (start.needs_import) MOLDAU_TRY(import_state(*stored, store, operators, output));
    definition running = view;
    for (auto& [partition, end] : running.ends) end = std::max(end, position_in(repaired_ends_, partition));
    auto done = run_view_loop(running, start, operators, output, admin_, loop_);
    if (!done && !done.error().retriable() && done.error().code != errc::cancelled)
      MOLDAU_TRY(check_lost_commits(state_topic.id, output.position().value_or(changelog.end)));
    // A new start restores a damaged database, but would read the same damaged batch or row again.
    if (!done && done.error().code == errc::corrupt_message && store.status()) done.error().code = errc::malformed;
    if (!done && done.error().code == misfit_code) return widen_types(view, done.error().message);
    if (!done && (done.error().code == input_replaced_code || done.error().code == errc::invalid_request)) {
      MOLDAU_TRY_ASSIGN(request_.replaced_inputs, find_replaced_inputs(view));
      if (!request_.replaced_inputs.empty()) {
        options_.warn(
            fmt::format("the view is built again, because '{}' has all new rows", *request_.replaced_inputs.begin()));
        defined_.reset();
        needs_restart_ = true;
        return {};
      }
      return wait_for_lost_column(view, done.error());
    }
    MOLDAU_TRY(done);
    return output.finish();
  }

 private:
  /// After a broker's restore, inputs seem to have lost records, or the producer seems fenced. But the state has gone
  /// back too, so a new start is right. It reports any input that has gone back further.
  result<void> check_lost_commits(topic_id id, offset committed) {
    const auto topic = describe_topic(admin_, state_topic_);
    if (!topic || !*topic || (*topic)->id != id) return {};
    const auto range = list_range(admin_, {state_topic_, changelog_partition});
    if (!range || range->end >= committed) return {};
    return fail(errc::leader_not_available,
                "the brokers have lost the view's last commits, as after the restore of a disk");
  }

  /// If `why` says that an input view has lost a column, the view goes on once that column is back. The input has then
  /// written all of its rows again.
  result<void> wait_for_lost_column(const definition& view, const error& why) {
    const auto input = std::ranges::find_if(
        view.inputs, [&](const input_topic& one) { return why.message.starts_with(explain_replaced_input(one.name)); });
    if (input == view.inputs.end()) return std::unexpected(why);
    std::vector<std::string> fields;
    for (std::size_t i = 0; i < view.inputs.size(); ++i) {
      if (view.inputs[i].name != input->name) continue;
      if (view.plan.inputs[i].mode == input_mode::records)
        return fail(why.code, why.message +
                                  ". If the column is back, CREATE OR REPLACE MATERIALIZED VIEW with the same query "
                                  "builds this view again");
      fields.append_range(list_used_fields(view, i));
    }
    MOLDAU_TRY_ASSIGN(const sql::view_status status, sql::read_view_status(reads_, admin_, input->name));
    const auto types = records::read_view_header(status.header);
    if (!types) return std::unexpected(why);
    for (std::size_t i = 0; i < types->value.field_count(); ++i) std::erase(fields, types->value.field_name(i));
    if (status.is_loading || !fields.empty())
      return fail(errc::unknown_topic_or_partition, why.message + ", or give it that column again");
    MOLDAU_TRY_ASSIGN(const sql::offset_range range, list_range(admin_, {input->name, partition_id(0)}));
    repaired_ends_[range.partition] = range.end;
    needs_restart_ = true;
    return {};
  }

  /// The input views without a key that have got another query since the view was built.
  result<std::set<std::string>> find_replaced_inputs(const definition& view) {
    std::set<std::string> out;
    for (const input_topic& input : view.inputs) {
      if (!input.is_view) continue;
      const auto stored = read_stored_view(reads_, admin_, input.name, client::isolation::read_committed);
      if (!stored && stored.error().retriable()) return std::unexpected(stored.error());
      if (stored && *stored && (*stored)->progress.result_topic == input.id &&
          (*stored)->progress.rows_begin > position_in(view.begins, {input.name, partition_id(0)})) {
        // Its first result tells the new columns.
        if (!(*stored)->progress.is_loaded)
          return fail(errc::leader_not_available, fmt::format("the view waits until '{}' is built again", input.name));
        out.insert(input.name);
      }
    }
    return out;
  }

  /// The number of rows in the view's topic.
  result<std::size_t> count_published_rows() {
    MOLDAU_TRY_ASSIGN(const sql::offset_range range, list_range(admin_, {options_.name, partition_id(0)}));
    row_counter rows;
    MOLDAU_TRY(sql::for_each_record(reads_, range, [&](const record_view& record) -> result<void> {
      rows.add(as_text(record.key.value_or(bytes_view())), record.value.has_value());
      report("the view is converting its state");
      return {};
    }));
    return rows.keys.size();
  }

  result<void> import_state(stored_view& view, local_store& store, dataflow& operators, committer& output) {
    const auto transfer = view.previous ? find_transfer(*view.previous, view.definition) : std::nullopt;
    if (!transfer) return fail(errc::invalid_request, "the view's earlier state is gone. " + explain_discarding(view));
    prefixed_state earlier(store, operator_prefix(view.previous->progress.generation));
    row_counter imported;
    const auto write = [&](std::vector<result_change> changes) -> result<void> {
      for (const result_change& change : changes) {
        if (transfer->needs_row_count) imported.add(change.key, change.value.has_value());
      }
      MOLDAU_TRY(output.write(std::move(changes)));
      if (output.is_full()) MOLDAU_TRY(output.commit(view.progress));
      return output.observe(view.progress, 0);
    };
    auto done =
        operators.import_state(view.previous->definition.plan, earlier, *transfer, view.progress.clock_us, write);
    if (done && transfer->needs_row_count) {
      MOLDAU_TRY_ASSIGN(const std::size_t published, count_published_rows());
      if (published != imported.keys.size())
        done = fail(errc::invalid_request, "its join hasn't kept the rows whose key is null");
    }
    if (!done && !done.error().retriable() && done.error().code != errc::producer_fenced) {
      return fail(errc::invalid_request, fmt::format("the view can't take over its earlier state: {}\n  {}",
                                                     done.error().message, explain_discarding(view)));
    }
    view.progress.needs_import = false;
    return done;
  }

  /// Makes `stored` the view to run, and returns whether its definition's record must be written.
  result<bool> choose_definition(std::optional<stored_view>& stored) {
    const bool is_widened = request_.widens_types = std::exchange(needs_rebuild_, false);
    bool is_copy = false;
    const topic_id original_result = stored ? stored->progress.result_topic : topic_id();
    if (stored) {
      MOLDAU_TRY_ASSIGN(is_copy, adopt_copied_topics(admin_, options_.name, *stored));
    }
    MOLDAU_TRY_ASSIGN(const start_kind kind, choose_start(admin_, stored, request_));
    if (kind == start_kind::go_back) {
      stored_view earlier = *stored->previous;
      earlier.definition.revision = stored->definition.revision;
      // The abandoned rebuild has used up this consent, so the next start must not take it for a new one.
      if (earlier.definition.created_ms == request_.discarded_ms) ++earlier.definition.created_ms;
      earlier.progress.last_generation = stored->progress.last_generation;
      earlier.progress.owner = options_.owner;
      stored = std::move(earlier);
    }
    MOLDAU_TRY(keep_stored_spelling(admin_, stored, request_.query));
    if (kind != start_kind::build && !is_widened && request_.replaced_inputs.empty()) {
      if (stored->progress.result_topic != original_result) MOLDAU_TRY(check_copied_results(*stored));
      return is_copy || kind == start_kind::go_back;
    }
    // The user's own rebuild needn't wait for the view to notice a replaced input.
    if (stored) {
      MOLDAU_TRY_ASSIGN(request_.replaced_inputs, find_replaced_inputs(stored->published().definition));
    }
    MOLDAU_TRY_ASSIGN(stored, create(stored, is_widened));
    request_.replaced_inputs.clear();
    return true;
  }

  /// A backup or a mirror takes each partition at its own moment, so the result may be ahead of the state. A view with
  /// a key then writes the same keys again.
  result<void> check_copied_results(const stored_view& copy) {
    if (copy.definition.plan.key != key_kind::none) return {};
    MOLDAU_TRY_ASSIGN(sql::offset_range later, list_range(admin_, {options_.name, partition_id(0)}));
    later.begin = std::max(later.begin, copy.progress.result_end);
    sql::partition_reader reader(reads_, later);
    MOLDAU_TRY_ASSIGN(const record_view* const record, reader.next());
    if (record == nullptr) return {};
    options_.warn(
        fmt::format("the view's topic is a newer copy than its state, so it repeats its rows from offset {} on",
                    record->offset.value()));
    return {};
  }

  result<void> open_status(const sql::view_status& last) {
    if (status_) return {};
    client::producer_options chosen = options_.producer;
    chosen.transactional_id = {};
    // Other views wait for these records.
    chosen.linger_ms = 0;
    chosen.codec = client::codec::none;
    MOLDAU_TRY_ASSIGN(client::producer producer, client::producer::make(std::move(chosen)));
    status_.emplace(std::move(producer), state_topic_, last);
    return {};
  }

  void publish_problem(const std::string& problem) {
    result<void> done;
    if (!status_) done = open_status(sql::read_view_status(reads_, admin_, options_.name).value_or(sql::view_status()));
    if (done) done = status_->publish(problem);
    if (!done) options_.warn("queries of the view won't know why it isn't running: " + done.error().message);
  }

  /// `earlier` may be null. If it has the same query, the types come from all records that the view wouldn't skip.
  /// With `keeps_columns`, they hold that definition's values too.
  result<void> define(const definition* earlier, bool keeps_columns = false) {
    if (defined_) return {};
    sql::read_options reading = reads_.options();
    reading.on_progress = [this](std::uint64_t, std::uint64_t) { report("the view is inferring its inputs' columns"); };
    view_query query = request_.query;
    const bool is_same = earlier != nullptr && earlier->query.text == query.text;
    // A sample could miss the very record for which the same query is built again.
    query.samples_all |= is_same;
    if (is_same && options_.may_skip()) {
      reading.is_bad_sample = [earlier](std::string_view topic, const connect::typed_value& value) {
        return has_wrong_kind(*earlier, topic, value);
      };
    }
    const std::int64_t now_ms = options_.loop.wall_ms();
    MOLDAU_TRY_ASSIGN(definition made,
                      is_same || earlier == nullptr
                          ? define_view(reading, admin_, query, now_ms, options_.loop.stop, earlier, keeps_columns)
                          : define_replacement(reading, admin_, query, now_ms, options_.loop.stop, *earlier));
    made.query = request_.query;
    // The first run then uses exactly what later runs read.
    MOLDAU_TRY_ASSIGN(defined_, read_definition(write_definition(made), options_.registry));
    return check_topic_names(*defined_);
  }

  /// One deployment may change an input view and this view, in any order. So a query that doesn't fit that view's
  /// columns is tried again, like one whose input doesn't exist yet.
  result<void> define_or_wait(const definition* earlier) {
    auto done = define(earlier);
    if (done || defined_ || done.error().code != errc::invalid_request) return done;
    MOLDAU_TRY_ASSIGN(const auto topics, admin_.list_topics().get());
    for (const auto& topic : topics) {
      if (topic.name == options_.name || !mentions_name(request_.query.text, topic.name)) continue;
      const auto state = describe_topic(admin_, sql::view_state_topic(topic.name));
      if (!state || !*state) continue;
      return fail(errc::unknown_topic_or_partition,
                  fmt::format("the view waits for a change of the view '{}', because its query fails: {}", topic.name,
                              done.error().message));
    }
    return done;
  }

  /// Prepares a new definition with types that fit all records, if that loses nothing. Otherwise it fails with the
  /// remedy.
  result<void> widen_types(const definition& view, const std::string& cause) {
    const auto stop = [&](const std::string& remedy) { return fail(errc::invalid_record, cause + "\n  " + remedy); };
    MOLDAU_TRY_ASSIGN(const auto stored,
                      read_stored_view(reads_, admin_, options_.name, client::isolation::read_uncommitted));
    if (!stored) return fail(errc::leader_not_available, "the view's state can't be read");
    MOLDAU_TRY_ASSIGN(const bool has_records, check_result_topic(admin_, options_.name, stored));
    // A view without a key keeps its rows.
    std::string loss;
    if (view.plan.key != key_kind::none) {
      MOLDAU_TRY_ASSIGN(loss, find_loss(reads_, admin_, stored->published(), options_.loop.wall_ms()));
    }
    const bool needs_state = !loss.empty() && !accepts_loss(*stored, request_);
    defined_.reset();
    // The rows that a star has written would lack a new field, although their records may have it.
    const bool keeps_rows =
        view.plan.key == key_kind::none &&
        std::ranges::none_of(view.inputs, [](const input_topic& one) { return is_captured(*one.layout); });
    if (const auto done = define(&view, needs_state || keeps_rows); !done) {
      if (done.error().code != errc::invalid_request) return done;
      return stop(
          fmt::format("the query fails with types that include this record: {}\n  replace the view with a query for "
                      "those types",
                      done.error().message.substr(0, done.error().message.find('\n'))));
    }
    const type_change change = compare_types(view, *defined_);
    if (change == type_change::none) {
      if (!options_.may_skip())
        return stop("no other type was found for it; the view's property errors.tolerance=all skips such records");
      loop_.inferred_ends = defined_->ends;
      needs_restart_ = true;
      return {};
    }
    // Consumers would get the rows of a view without a key twice, so only the user may have them written anew.
    const bool is_replaceable = !has_records || (check_replacement(options_.name, view, *defined_) &&
                                                 (view.plan.key != key_kind::none || can_resume(view, *defined_)));
    const std::string remedy = is_replaceable
                                   ? "run the same CREATE OR REPLACE MATERIALIZED VIEW again, which builds the view "
                                     "from the records that exist now, with types that include this one"
                                   : fmt::format(
                                         "run DROP MATERIALIZED VIEW {} DELETE TOPIC, and create the view again WITH "
                                         "('view.sample.all' = 'true'), so that its types include this record",
                                         sql::quote_name(options_.name));
    if (change == type_change::mixed)
      return stop(fmt::format("other records have another kind of value there. To read both as JSON, {}", remedy));
    if (!is_replaceable) return stop(remedy);
    if (needs_state && !find_transfer(stored->published(), *defined_)) {
      return stop(fmt::format("the view needs wider types, but isn't rebuilt automatically, because {}. {}", loss,
                              explain_discarding(*stored)));
    }
    options_.warn("the view gets wider types, because " + cause);
    needs_rebuild_ = needs_restart_ = true;
    return {};
  }

  result<void> check_topic_names(const definition& view) const {
    std::vector<std::string> used = {options_.name, state_topic_};
    if (!options_.dead_letter_topic.empty()) used.push_back(options_.dead_letter_topic);
    const auto written = std::ssize(used);
    for (const input_topic& input : view.inputs) used.push_back(input.name);
    for (auto name = used.begin(); name != used.end(); ++name) {
      if (options_.forbidden_topics.contains(*name))
        return fail(errc::invalid_request, fmt::format("a view can't use Connect's internal topic '{}'", *name));
      if (name - used.begin() < written && std::ranges::count(used, *name) > 1) {
        return fail(errc::invalid_request,
                    fmt::format("the view writes '{}', so it can't use that topic for anything else", *name));
      }
    }
    return {};
  }

  result<stored_view> create(const std::optional<stored_view>& before, bool is_widened) {
    MOLDAU_TRY(define_or_wait(before ? &before->definition : nullptr));
    MOLDAU_TRY_ASSIGN(const checked_build build, check_build(reads_, admin_, before, request_, *defined_));
    const bool has_records = build.has_records;
    MOLDAU_TRY_ASSIGN(const auto topic, ensure_topic(admin_, describe_result_topic(options_.name, defined_->plan),
                                                     &*defined_, !has_records));
    if (topic.partitions.size() > 1)
      options_.warn(fmt::format("the view writes only the first partition of '{}'", options_.name));
    stored_view out{*defined_, initial_progress(*defined_)};
    out.definition.revision = std::max(request_.revision, before ? before->definition.revision : 0);
    out.progress.result_topic = topic.id;
    out.progress.owner = options_.owner;
    MOLDAU_TRY(mark_expired_records(out));
    if (!before) return out;
    for (input_topic& input : out.definition.inputs) {
      const auto earlier = std::ranges::find(before->definition.inputs, input.id, &input_topic::id);
      if (earlier == before->definition.inputs.end()) continue;
      input.original_id = earlier->original_id;
      input.original_ends = earlier->original_ends;
    }
    out.progress.generation = out.progress.last_generation = before->progress.last_generation + 1;
    const stored_view& published = before->published();
    if (published.progress.is_loaded && (published.progress.result_topic == topic.id || build.transfer) &&
        published.definition.plan.key != key_kind::none && out.definition.plan.key != key_kind::none) {
      out.previous = std::make_shared<stored_view>(stored_view{published.definition, published.progress});
    }
    out.progress.retention_ms = before->progress.retention_ms;
    out.progress.compacted_ms = before->progress.compacted_ms;
    out.progress.deleted_ms = before->progress.deleted_ms;
    if (build.transfer) keep_history(published, out);
    if (build.resumes) {
      MOLDAU_TRY(resume(*before, is_widened, out));
    } else if (has_records && out.definition.plan.key == key_kind::none) {
      MOLDAU_TRY_ASSIGN(const sql::offset_range range, list_range(admin_, {options_.name, partition_id(0)}));
      out.progress.rows_begin = out.progress.result_end = out.progress.result_checked = range.end;
    }
    return out;
  }

  /// The new definition goes on after the records that the earlier one has read.
  static void keep_history(const stored_view& before, stored_view& after) {
    after.definition.begins = before.definition.begins;
    after.definition.ends = before.definition.ends;
    after.progress.needs_import = true;
    after.progress.read = before.progress.read;
    after.progress.record_counts = before.progress.record_counts;
    after.progress.clock_us = before.progress.clock_us;
    after.progress.caught_up_ms = before.progress.caught_up_ms;
    after.progress.skipped_records = before.progress.skipped_records;
    after.progress.expired = before.progress.expired;
    after.progress.expiring = before.progress.expiring;
    after.progress.expiring_ms = before.progress.expiring_ms;
  }

  result<void> mark_expired_records(stored_view& view) {
    for (const input_topic& input : view.definition.inputs) {
      if (input.window_ms == 0) continue;
      std::vector<topic_partition> partitions;
      for (const auto& [partition, begin] : view.definition.begins) {
        if (partition.topic == input.name) partitions.push_back(partition);
      }
      MOLDAU_TRY_ASSIGN(const positions expired,
                        list_offsets_at(admin_, partitions, view.definition.created_ms - input.window_ms));
      for (const auto& [partition, end] : expired) {
        offset& known = view.progress.expiring.try_emplace(partition, end).first->second;
        known = std::min(known, end);
      }
    }
    return {};
  }

  /// A view without a key goes on after the records whose rows it has written. It reads its lookup tables again.
  result<void> resume(const stored_view& before, bool is_widened, stored_view& after) {
    after.progress.skipped_records = before.progress.skipped_records;
    after.progress.result_end = before.progress.result_end;
    after.progress.result_checked = before.progress.result_checked;
    after.progress.foreign_end = before.progress.foreign_end;
    after.progress.rows_begin = before.progress.rows_begin;
    after.progress.record_counts = before.progress.record_counts;
    // A later rebuild must know which records the rows have come from.
    for (auto& [partition, begin] : after.definition.begins)
      begin = std::min(begin, position_in(before.definition.begins, partition));
    for (std::size_t i = 0; i < after.definition.inputs.size(); ++i) {
      const input_topic& input = after.definition.inputs[i];
      const auto earlier = std::ranges::find(before.definition.inputs, input.name, &input_topic::name);
      if (after.definition.plan.inputs[i].mode != input_mode::records || earlier == before.definition.inputs.end())
        continue;
      MOLDAU_TRY_ASSIGN(const auto copied_ends, find_copied_ends(admin_, *earlier));
      if (earlier->id != input.id && !copied_ends) continue;
      for (auto& [partition, position] : after.progress.read) {
        if (partition.topic != input.name) continue;
        offset next = position_in(before.progress.read, partition);
        if (copied_ends) next = std::min(next, copied_ends->at(partition));
        // Only the user may accept that retention has removed unread records.
        position = is_widened ? next : std::max(position, next);
      }
    }
    return {};
  }

  result<client::producer> fence_former_owner() const {
    client::producer_options chosen = options_.producer;
    chosen.transactional_id = "moldau-view-" + options_.name;
    MOLDAU_TRY_ASSIGN(client::producer producer, client::producer::make(std::move(chosen)));
    const auto done = producer.init_transactions().stopped_by(options_.loop.stop).get();
    if (!done) return std::unexpected(classify_transaction_error(done.error()));
    return producer;
  }

  /// A former owner may meet a retriable error before it learns that it was fenced.
  result<void> check_still_owner() {
    MOLDAU_TRY_ASSIGN(const auto stored,
                      read_stored_view(reads_, admin_, options_.name, client::isolation::read_committed));
    return stored && stored->progress.owner != options_.owner ? std::unexpected(taken_over_error()) : result<void>();
  }

  result<void> claim(client::producer& producer, progress& last) {
    last.owner = options_.owner;
    if (last.compacted_ms == 0) last.compacted_ms = options_.loop.wall_ms();
    const std::string text = write_progress(last);
    auto transaction = producer.begin_transaction();
    if (!transaction) return std::unexpected(classify_transaction_error(transaction.error()));
    MOLDAU_TRY(transaction->send({.topic = state_topic_,
                                  .partition = changelog_partition,
                                  .key = as_bytes(progress_key),
                                  .value = as_bytes(text)},
                                 0));
    const auto done = transaction->commit().get();
    if (!done) return std::unexpected(classify_transaction_error(done.error()));
    options_.report({.is_owner = true});
    return {};
  }

  result<void> restore(local_store& store, topic_id id, const sql::offset_range& range) {
    MOLDAU_TRY_ASSIGN(const auto configs, read_topic_configs(admin_, state_topic_));
    const auto find_later_record = [&](std::int64_t time_ms) -> result<offset> {
      MOLDAU_TRY_ASSIGN(const positions found,
                        list_offsets(admin_, {range.partition}, {time_ms + 1}, client::isolation::read_uncommitted));
      return found.at(range.partition) == no_offset ? range.end : found.at(range.partition);
    };
    return store.restore(reads_,
                         {.range = range,
                          .id = id,
                          .tombstone_retention_ms = tombstone_retention_ms(configs).value_or(0),
                          .find_later_record = find_later_record},
                         [this] { report("the view is restoring its state"); });
  }

  void report(const char* note) {
    if (options_.loop.steady_ms() < next_report_ms_) return;
    next_report_ms_ = options_.loop.steady_ms() + 1000;
    options_.report({.note = note});
  }

  const durable_options& options_;
  std::string state_topic_;
  client::admin admin_;
  sql::read_context reads_;
  loop_options loop_;
  view_request request_;
  std::optional<definition> defined_;
  std::optional<status_writer> status_;
  /// The input views have overwritten all rows before these offsets that lack a column.
  positions repaired_ends_;
  bool needs_restart_ = false;
  bool needs_rebuild_ = false;
  std::int64_t next_report_ms_ = 0;
};

}  // namespace

result<void> run_durable_view(const durable_options& options) {
  MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(options.admin));
  // Each run counts from zero, but the worker expects the totals of the process.
  view_report earlier;
  view_report total;
  durable_options current = options;
  current.report = [&](view_report report) {
    for (const auto count : {&view_report::records_read, &view_report::records_written, &view_report::records_skipped,
                             &view_report::commits})
      report.*count = total.*count = std::max(total.*count, earlier.*count + report.*count);
    options.report(report);
  };
  view_start start(current, std::move(admin));
  do {
    const result<void> done = start.run();
    if (!done) start.publish_failure(done.error());
    if (done || done.error().code == errc::cancelled) start.publish_stop();
    MOLDAU_TRY(done);
    earlier = total;
    current.was_owner = true;
  } while (start.needs_restart() && !options.loop.stop.stop_requested());
  return {};
}

}  // namespace moldau::views
