#include "views/statements/view_commands.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "base/topic_name.hpp"
#include "data/json.hpp"
#include "moldau/connect/config.hpp"
#include "sql/view_table.hpp"
#include "views/runner/replacement.hpp"
#include "views/runner/stored_view.hpp"

namespace moldau::views {
namespace {

sql::read_options without_progress(sql::read_options options) {
  options.on_progress = [](std::uint64_t, std::uint64_t) {};
  return options;
}

class view_commands {
 public:
  view_commands(const view_session& with, view_statement statement, client::admin admin)
      : with_(with),
        statement_(std::move(statement)),
        name_(statement_.name),
        admin_(std::move(admin)),
        reads_(without_progress(with.reading), with.stop),
        connectors_(with.connectors) {}

  result<void> run() {
    using enum view_statement::verb;
    if (statement_.kind == explain) return run_explain();
    MOLDAU_TRY_ASSIGN(const client::described_cluster cluster, reads_.wait(admin_.describe_cluster()));
    MOLDAU_TRY(connectors_.check_cluster(cluster.id));
    return statement_.kind == create ? run_create() : statement_.kind == drop ? run_drop() : run_show();
  }

 private:
  enum class rebuild : std::uint8_t { none, for_new_columns, needed };

  static constexpr std::int64_t poll_interval_ns = 100'000'000;

  result<std::optional<views::stored_view>> read_stored(const std::string& view) {
    return views::read_stored_view(reads_, admin_, view, client::isolation::read_committed);
  }

  static bool is_denied(const result<std::optional<views::stored_view>>& read) {
    return !read && read.error().code == errc::topic_authorization_failed;
  }

  result<void> wait_briefly() const {
    with_.sleep_until_ns(with_.steady_ns() + poll_interval_ns);
    return with_.stop.stop_requested() ? fail(errc::cancelled) : result<void>();
  }

  result<void> print(const std::vector<std::string>& names, std::vector<std::vector<connect::value>> rows) const {
    MOLDAU_TRY(with_.printer.begin(names));
    for (std::vector<connect::value>& row : rows) {
      for (connect::value& cell : row) {
        if (cell.kind() == connect::value_kind::int64 && with_.printer.wants_text()) cell = data::to_json(cell);
      }
      MOLDAU_TRY(with_.printer.write(row));
    }
    return with_.printer.finish();
  }

  /// A replacement from another session must not change the rows through that session's defaults.
  void keep_settings(const views::view_query& before, views::view_query& after) const {
    const views::view_query defaults{.text = {}};
    if (!with_.has_time_zone) after.time_zone = before.time_zone;
    // Another query may read other topics.
    if (after.text != before.text) return;
    if (after.key_type == defaults.key_type) after.key_type = before.key_type;
    if (after.value_type == defaults.value_type) after.value_type = before.value_type;
    after.samples_all |= before.samples_all;
  }

  /// Writes the names of `name(a, b)` into the query, so that the connector's configuration has them too.
  result<void> rename_columns(views::view_query& query) {
    sql::read_options quiet = reads_.options();
    quiet.on_warning = [](std::string_view) {};
    MOLDAU_TRY_ASSIGN(const views::definition planned, with_.define(quiet, admin_, query));
    const std::vector<std::string>& names = statement_.column_names;
    if (names.size() > planned.plan.columns.size()) {
      return fail(errc::invalid_request, fmt::format("the view has {} names for its columns, but its query has only {}",
                                                     names.size(), planned.plan.columns.size()));
    }
    std::vector<std::string> items;
    for (const views::view_column& column : planned.plan.columns) {
      const std::string alias = items.size() < names.size() ? " AS " + sql::quote_name(names[items.size()]) : "";
      items.push_back(sql::quote_name(column.name) + alias);
    }
    // The query may end with a comment.
    query.text = fmt::format("SELECT {} FROM ({}\n)", fmt::join(items, ", "), query.text);
    return {};
  }

  /// Plans the statement's query as the worker will, and completes the connector's configuration.
  result<views::definition> define(std::map<std::string, std::string>& config,
                                   const std::optional<views::stored_view>& replaced) {
    views::view_query query = make_view_query(with_.reading, statement_.query, with_.time_zone);
    if (!statement_.column_names.empty()) MOLDAU_TRY(rename_columns(query));
    if (replaced) keep_settings(replaced->definition.query, query);
    const auto settle = [&](const char* property, std::string& value, std::string_view fallback) {
      if (config.contains(property)) value = config.at(property);
      if (value != fallback) config[property] = value;
    };
    std::string samples_all = query.samples_all ? "true" : "false";
    settle("view.time.zone", query.time_zone, "UTC");
    settle("view.key.type", query.key_type, "auto");
    settle("view.value.type", query.value_type, "auto");
    settle("view.sample.all", samples_all, "false");
    query.samples_all = sql::fold_case(samples_all) == "true";
    if (with_.reading.skips_bad_records) config.try_emplace("errors.tolerance", "all");
    config["connector.class"] = "MaterializedView";
    config["view.name"] = name_;
    config["view.query"] = query.text;
    auto defined = with_.define(reads_.options(), admin_, query);
    // Retention may have removed the records from which the columns were inferred.
    if (!defined && replaced && replaced->definition.query == query &&
        (defined.error().code == errc::invalid_request || defined.error().code == errc::unknown_topic_or_partition)) {
      planning_error_ = defined.error();
      defined = replaced->definition;
    }
    MOLDAU_TRY_ASSIGN(views::definition planned, std::move(defined));
    for (const views::input_topic& input : planned.inputs) {
      if (input.name == name_) return fail(errc::invalid_request, "a view can't read its own topic");
      // An empty topic's columns can only have come from the registry.
      const bool is_empty = views::count_lag(planned.begins, planned.ends) == 0 ||
                            planned.ends.at({input.name, partition_id(0)}) == offset(0);
      const bool may_need_registry = input.layout->decodes_keys || input.layout->decodes_values || is_empty;
      if (may_need_registry && with_.reading.registry) config.try_emplace("schema.registry.url", with_.registry_url);
    }
    return planned;
  }

  result<void> run_explain() {
    std::optional<views::stored_view> stored;
    if (statement_.query.empty() || statement_.replaces) {
      MOLDAU_TRY_ASSIGN(stored, read_stored(name_));
    }
    if (!statement_.query.empty()) {
      MOLDAU_TRY_ASSIGN(const views::definition planned, define(statement_.properties, stored));
      return planning_error_ ? std::unexpected(*planning_error_) : print_explanation(planned);
    }
    if (!stored) return fail(errc::invalid_request, fmt::format("there is no materialized view '{}'", name_));
    return print_explanation(stored->definition);
  }

  result<void> print_explanation(const views::definition& view) const {
    std::vector<std::string> lines = {"query: " + view.query.text, "time zone: " + view.query.time_zone};
    lines.insert(lines.end(), view.plan.explanation.begin(), view.plan.explanation.end());
    return print({"explain_value"}, {{fmt::format("{}", fmt::join(lines, "\n"))}});
  }

  result<void> run_create() {
    if (const auto mistake = base::topic_name_mistake(name_))
      return fail(errc::invalid_request, "a view's name must be a topic's: " + *mistake);
    MOLDAU_TRY_ASSIGN(const auto before, connectors_.find(name_));
    if (before && !statement_.replaces) {
      const std::string sentence = fmt::format("the view '{}' exists already", name_);
      if (!statement_.is_conditional)
        return fail(errc::invalid_request, sentence + "; CREATE OR REPLACE MATERIALIZED VIEW changes it");
      with_.note(sentence);
      return {};
    }
    view_connector connector{.name = before ? before->name : name_, .config = statement_.properties};
    connector.config["name"] = connector.name;
    auto found = read_stored(name_);
    // The worker creates a new view's state topic, so the user needs no right on it.
    if (!before && is_denied(found)) found = std::nullopt;
    MOLDAU_TRY_ASSIGN(const auto stored, std::move(found));
    MOLDAU_TRY_ASSIGN(const views::definition planned, define(connector.config, stored));
    if (with_.check_rights) MOLDAU_TRY(with_.check_rights(connector.config, planned));
    // An empty topic may come from a sink's consumer, which creates it again after each deletion.
    auto checked = views::check_result_topic(admin_, name_, stored);
    if (!checked && checked.error().code == errc::invalid_request && !before && !stored) {
      return fail(
          errc::invalid_request,
          fmt::format("the topic '{0}' exists, and is no view's; a DROP without DELETE TOPIC also leaves one behind\n  "
                      "choose another name, or delete the topic with its records: moldau topic delete {0}",
                      name_));
    }
    MOLDAU_TRY_ASSIGN(const bool has_records, std::move(checked));
    std::int64_t revision = read_revision(connector);
    if (stored) {
      MOLDAU_TRY_ASSIGN(revision, choose_revision(planned, *stored, has_records, before, connector));
    }
    if (revision > 0) connector.config["view.revision"] = std::to_string(revision);
    MOLDAU_TRY(connectors_.store(connector, !before));
    if (before) note_removed_logins(*before, connector);
    return wait_until_current(revision, planned, before);
  }

  static std::int64_t read_revision(const view_connector& of) {
    const auto found = of.config.find("view.revision");
    return found == of.config.end() ? 0 : connect::detail::parse<std::int64_t>(found->second).value_or(0);
  }

  void note_removed_logins(const view_connector& before, const view_connector& after) const {
    std::vector<std::string> removed;
    for (const auto& [name, text] : before.config) {
      if (name.contains(".override.") && !after.config.contains(name)) removed.push_back(name);
    }
    if (removed.empty()) return;
    with_.note(fmt::format("the view now uses the worker's settings for {}; repeat them in WITH to keep its own",
                           fmt::join(removed, ", ")));
  }

  /// A revision above the stored one rebuilds the view. Only the user may choose it if the view would lose its history.
  result<std::int64_t> choose_revision(const views::definition& planned, const views::stored_view& stored,
                                       bool has_records, const std::optional<view_connector>& before,
                                       const view_connector& after) {
    const std::int64_t current = stored.definition.revision;
    const bool is_forced = read_revision(after) > current;
    const bool has_failed = before && before->state == "FAILED";
    const rebuild wanted = is_forced ? rebuild::needed : find_rebuild(planned, stored.definition, before, after);
    // A view that has failed would meet a wrong query's error again.
    if (planning_error_ &&
        (wanted == rebuild::needed || (has_failed && planning_error_->code == errc::invalid_request)))
      return std::unexpected(*planning_error_);
    if (wanted == rebuild::none) return current;
    if (has_records) MOLDAU_TRY(views::check_replacement(name_, stored.definition, planned));
    MOLDAU_TRY(check_readers(stored.definition.plan, planned.plan));
    MOLDAU_TRY(views::check_cycle(reads_, admin_, name_, planned));
    if (is_forced) return read_revision(after);
    auto kept = views::check_history(admin_, name_, stored, planned);
    if (kept) return current + 1;
    if (wanted == rebuild::for_new_columns && kept.error().code == errc::invalid_request) {
      with_.note("the view keeps its columns, because " + kept.error().message);
      return current;
    }
    if (has_failed) {
      kept.error().message += fmt::format(
          "\n  a change of its properties and 'moldau connect restart' keep its state. It has stopped because: {}",
          before->message);
    }
    return std::unexpected(kept.error());
  }

  /// The state of an unrelated view must not matter, because it may be deleted at this moment.
  bool may_read_this(const std::string& other, const view_connector& connector) const {
    const auto query = connector.config.find("view.query");
    // A config provider may hide the query.
    return other != name_ && query != connector.config.end() &&
           (views::mentions_name(query->second, name_) || query->second.contains("${"));
  }

  /// Refuses to remove a column that another view reads.
  result<void> check_readers(const views::plan& before, const views::plan& after) {
    const auto has_column = [](const views::plan& of, const std::string& name) {
      return std::ranges::count(of.columns, name, &views::view_column::name) > 0;
    };
    MOLDAU_TRY_ASSIGN(const auto all, connectors_.list());
    for (const auto& [other, connector] : all) {
      if (!may_read_this(other, connector)) continue;
      MOLDAU_TRY_ASSIGN(const auto reader, read_stored(other));
      for (std::size_t i = 0; reader && i < reader->definition.inputs.size(); ++i) {
        if (reader->definition.inputs[i].name != name_) continue;
        for (const std::string& field : views::list_used_fields(reader->definition, i)) {
          if (!has_column(before, field) || has_column(after, field)) continue;
          return fail(errc::invalid_request,
                      fmt::format("the view '{0}' reads the column {1} of '{2}', which the new query lacks; keep that "
                                  "column until you have replaced '{0}', or drop '{0}' first",
                                  other, sql::quote_name(field), name_));
        }
      }
    }
    return {};
  }

  /// A change of other properties keeps the state, which may remember records that retention has removed. So does a
  /// deployment that repeats the statement.
  static rebuild find_rebuild(const views::definition& planned, const views::definition& stored,
                              std::optional<view_connector> before, view_connector after) {
    if (stored.query != planned.query) return views::has_same_plan(stored, planned) ? rebuild::none : rebuild::needed;
    if (!before) return rebuild::none;
    before->config.erase("view.revision");
    after.config.erase("view.revision");
    if (before->config != after.config) return rebuild::none;
    if (before->state == "FAILED") return rebuild::needed;
    // Another sample of the same records may give other types, or lack a field. Only a view's types are certain.
    const bool has_certain_types = std::ranges::all_of(planned.inputs, &views::input_topic::is_view);
    const auto is_known = [&](const views::view_column& column) {
      const auto known = std::ranges::find(stored.plan.columns, column.name, &views::view_column::name);
      return known != stored.plan.columns.end() && (known->type == column.type || !has_certain_types);
    };
    const bool can_change = planned.plan.key != views::key_kind::none || views::can_resume(stored, planned);
    return can_change && !std::ranges::all_of(planned.plan.columns, is_known) ? rebuild::for_new_columns
                                                                              : rebuild::none;
  }

  result<void> wait_until_current(std::int64_t revision, const views::definition& planned,
                                  const std::optional<view_connector>& before) {
    const std::int64_t began_ns = with_.steady_ns();
    const auto has_waited = [&](std::int64_t ms) { return with_.steady_ns() - began_ns > ms * 1'000'000; };
    // The status may still be that of the earlier configuration.
    std::string old_failure = before && before->state == "FAILED" ? before->message : "";
    std::string last_note;
    for (;;) {
      MOLDAU_TRY_ASSIGN(const auto now, connectors_.find(name_));
      if (!now) return fail(errc::invalid_request, fmt::format("the view '{}' was dropped meanwhile", name_));
      if (now->state != "FAILED" || now->message != old_failure || has_waited(with_.timeout_ms)) old_failure.clear();
      if (now->state == "FAILED" && old_failure.empty())
        return fail(errc::invalid_request,
                    fmt::format("the view '{}' exists, but has stopped: {}", name_, now->message));
      if (now->state == "PAUSED" || now->state == "STOPPED") {
        with_.note(fmt::format("the view '{}' is built when 'moldau connect resume' runs it", name_));
        return {};
      }
      const auto stored = read_stored(name_);
      if (is_denied(stored)) {
        with_.note(fmt::format("created the view '{}'; seeing its progress takes the right to read the topic '{}'",
                               name_, sql::view_state_topic(name_)));
        return {};
      }
      if (!stored && !stored.error().retriable()) return std::unexpected(stored.error());
      if (stored && *stored && (*stored)->definition.revision == revision && (*stored)->progress.is_loaded &&
          views::count_lag((*stored)->progress.read, planned.ends) == 0 && now->state == "RUNNING" &&
          (planned.query.text.contains("${") || (*stored)->definition.query.text == planned.query.text)) {
        break;
      }
      const std::string note = now->state == "STALLED"
                                   ? "the view is stalled: " + now->message
                                   : "waiting until the view has read its inputs; Ctrl-C leaves it running";
      if (has_waited(3000) && std::exchange(last_note, note) != note) with_.note(note);
      MOLDAU_TRY(wait_briefly());
    }
    MOLDAU_TRY(wait_for_markers());
    with_.note(fmt::format("the view '{}' is running", name_));
    return {};
  }

  /// The commit may reach the result and the definition later than the changelog.
  result<void> wait_for_markers() {
    const auto list_ends = [&](client::isolation level) {
      return views::list_offsets(
          admin_, {{name_, partition_id(0)}, {sql::view_state_topic(name_), sql::view_definition_partition}},
          client::offset_spec::latest(), level);
    };
    MOLDAU_TRY_ASSIGN(const views::positions written, list_ends(client::isolation::read_uncommitted));
    for (;;) {
      MOLDAU_TRY_ASSIGN(const views::positions visible, list_ends(client::isolation::read_committed));
      if (views::count_lag(visible, written) == 0) return {};
      MOLDAU_TRY(wait_briefly());
    }
  }

  result<void> run_drop() {
    MOLDAU_TRY_ASSIGN(const auto all, connectors_.list());
    const std::string state_topic = sql::view_state_topic(name_);
    MOLDAU_TRY_ASSIGN(const auto state, views::describe_topic(admin_, state_topic));
    if (!all.contains(name_) && !state) {
      return statement_.is_conditional
                 ? result<void>()
                 : fail(errc::invalid_request, fmt::format("there is no materialized view '{}'", name_));
    }
    for (const auto& [other, connector] : all) {
      if (!may_read_this(other, connector)) continue;
      MOLDAU_TRY_ASSIGN(const auto stored, read_stored(other));
      if (stored && std::ranges::count(stored->definition.inputs, name_, &views::input_topic::name) > 0)
        return fail(errc::invalid_request, fmt::format("the view '{}' reads '{}'; drop that one first", other, name_));
    }
    if (all.contains(name_)) MOLDAU_TRY(remove_connector(all.at(name_)));
    // A view that was refused for another's topic has no state, and must not delete that topic.
    MOLDAU_TRY_ASSIGN(const auto started, views::describe_topic(admin_, state_topic));
    if (started && statement_.deletes_topic) MOLDAU_TRY(delete_topic(name_));
    if (started) MOLDAU_TRY(delete_topic(state_topic));
    MOLDAU_TRY_ASSIGN(const auto kept, views::describe_topic(admin_, name_));
    std::string rest;
    if (started) {
      rest = statement_.deletes_topic ? "; the tables of its sinks keep their rows"
                                      : "; its topic stays, with the last result";
    } else if (kept && statement_.deletes_topic) {
      rest = fmt::format("; no state shows that the topic is the view's, so it stays: moldau topic delete {}", name_);
    }
    with_.note(fmt::format("dropped the view '{}'{}", name_, rest));
    return {};
  }

  /// A last commit could create the deleted topics again, so the view's process must end first.
  result<void> remove_connector(const view_connector& connector) {
    MOLDAU_TRY(connectors_.pause(connector));
    for (const std::int64_t end_ns = with_.steady_ns() + (with_.timeout_ms * 1'000'000); with_.steady_ns() < end_ns;) {
      MOLDAU_TRY_ASSIGN(const auto now, connectors_.find(name_));
      if (!now || (now->state != "RUNNING" && now->state != "STALLED")) break;
      MOLDAU_TRY(wait_briefly());
    }
    return connectors_.remove(connector);
  }

  result<void> delete_topic(const std::string& topic) {
    MOLDAU_TRY_ASSIGN(const auto outcomes, reads_.wait(admin_.delete_topics({topic})));
    const result<void>& done = outcomes.at(topic);
    if (done || done.error().code == errc::unknown_topic_or_partition) return {};
    return fail(done.error().code, fmt::format("the topic '{}' can't be deleted: {}", topic, done.error().message));
  }

  result<std::int64_t> find_lag(const views::stored_view& view) {
    std::vector<topic_partition> partitions;
    for (const views::input_topic& input : view.definition.inputs) {
      MOLDAU_TRY_ASSIGN(const auto topic, views::describe_topic(admin_, input.name));
      if (!topic || topic->id != input.id) return fail(errc::unknown_topic_or_partition);
      std::ranges::move(views::list_partitions(*topic), std::back_inserter(partitions));
    }
    MOLDAU_TRY_ASSIGN(
        const views::positions ends,
        views::list_offsets(admin_, partitions, client::offset_spec::latest(), client::isolation::read_committed));
    return views::count_lag(view.progress.read, ends);
  }

  result<void> run_show() {
    MOLDAU_TRY_ASSIGN(const auto all, connectors_.list());
    std::vector<std::vector<connect::value>> rows;
    for (const auto& [name, connector] : all) {
      // Unknown numbers stay null.
      auto& row = rows.emplace_back(std::vector<connect::value>{name, connector.state, {}, {}, {}, connector.message});
      const auto stored = read_stored(name);
      if (!stored && connector.message.empty()) row[5] = stored.error().message;
      if (connector.state == "RUNNING" && stored && !(*stored && (*stored)->progress.is_loaded)) row[1] = "LOADING";
      if (!stored || !*stored) continue;
      if (const auto lag = find_lag(**stored)) row[2] = *lag;
      row[3] = static_cast<std::int64_t>((*stored)->progress.state_bytes);
      row[4] = static_cast<std::int64_t>((*stored)->progress.skipped_records);
    }
    return print({"name", "state", "lag", "state_bytes", "skipped", "message"}, std::move(rows));
  }

  const view_session& with_;
  view_statement statement_;
  std::string name_;
  client::admin admin_;
  sql::read_context reads_;
  const view_connectors& connectors_;
  /// Set if `define` has returned the stored definition of the same query, because it can't plan it any more.
  std::optional<error> planning_error_;
};

}  // namespace

view_query make_view_query(const sql::read_options& reading, const std::string& text, const std::string& time_zone) {
  return {.text = std::string(connect::detail::trim(text)),
          .time_zone = time_zone,
          .key_type = reading.key_type,
          .value_type = reading.value_type,
          .samples_all = reading.samples_all};
}

result<void> run_view_statement(const view_session& with, view_statement statement) {
  MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(with.reading.consumer.client));
  return view_commands(with, std::move(statement), std::move(admin)).run();
}

}  // namespace moldau::views
