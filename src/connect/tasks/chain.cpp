#include "connect/tasks/chain.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "connect/connector_keys.hpp"
#include "connect/converters/auto_converter.hpp"
#include "connect/transforms/batch_transform.hpp"
#include "connect/transforms/surprises.hpp"
#include "moldau/connect/drop.hpp"

namespace moldau::connect {
namespace {

bool skips_bad_records(const environment& in) {
  return detail::trim(settings({}, in.config).text("errors.tolerance")) == "all";
}

/// Detection replaces the default JsonConverter only where that would fail the task, or if the sink asks for rows.
bool detects_by_default(const environment& in, const std::string& role) {
  if (in.connector->kind != abi::plugin_kind::sink || role == "header.converter") return false;
  if (in.config.contains(role)) return false;
  const bool wants_rows = settings({}, in.config).flag("value.converter.rows");
  if (wants_rows && role == "value.converter") return true;
  if ((skips_bad_records(in) && !wants_rows) || in.worker->is_given(role)) return false;
  return std::ranges::none_of(json_converter::definition(),
                              [&](const config_key& key) { return in.worker->is_given(role + "." + key.name); });
}

/// Whether nothing looks into the values, so that a damaged record can't be mistaken for anything.
bool only_prints_values(const environment& in) {
  const settings with({}, in.config);
  return in.connector->class_name == "org.apache.kafka.connect.file.FileStreamSinkConnector" &&
         with.text("format") != "json" && with.list("transforms").empty();
}

}  // namespace

properties with_prefix(const properties& all, std::string_view prefix) {
  properties out;
  for (auto at = all.lower_bound(prefix); at != all.end() && at->first.starts_with(prefix); ++at) {
    out.emplace(at->first.substr(prefix.size()), at->second);
  }
  return out;
}

result<transform_chain> transform_chain::make(plugins& known, const properties& config) {
  transform_chain out;
  const settings all({}, config);
  for (const std::string& name : all.list("transforms")) {
    const properties own = with_prefix(config, fmt::format("transforms.{}.", name));
    const settings with({}, own);
    const auto refuse = [&](const error& why) {
      return fail(errc::invalid_argument, fmt::format("transform '{}': {}", name, why.message));
    };
    link made;
    const auto type = known.find(abi::plugin_kind::transform, with.text("type"));
    if (!type) return refuse(type.error());
    made.name = name;
    made.class_name = (*type)->class_name;
    made.change = (*type)->make_transform();
    made.surprises = dynamic_cast<surprise_warnings*>(made.change.get());
    made.batches = dynamic_cast<batch_transform*>(made.change.get());
    out.wants_batches_ |= made.batches != nullptr;
    if (const auto ready = made.change->configure(settings((*type)->definition(), own)); !ready) {
      return refuse(ready.error());
    }
    made.is_negated = with.flag("negate");
    if (const std::string_view condition = with.text("predicate"); !condition.empty()) {
      const properties its = with_prefix(config, fmt::format("predicates.{}.", condition));
      const auto found = known.find(abi::plugin_kind::predicate, settings({}, its).text("type"));
      if (!found) return refuse(found.error());
      made.only_if = (*found)->make_predicate();
      if (const auto ready = made.only_if->configure(settings((*found)->definition(), its)); !ready) {
        return refuse(ready.error());
      }
    }
    out.links_.push_back(std::move(made));
  }
  return out;
}

result<std::optional<record>> transform_chain::link::apply(const record& in, const environment& env) {
  constexpr std::chrono::seconds log_interval{10};
  auto out = change->apply(in);
  if (surprises != nullptr) {
    for (const std::string& warning : surprises->take_warnings()) {
      env.say(severity::warning, fmt::format("transform '{}', topic {}: {}. Kafka's transform does the same. This is "
                                             "logged once",
                                             name, in.topic, warning));
    }
  }
  if (out || (out.error().code != dropped_with_warning && out.error().code != dropped_with_error)) return out;
  const executor::time_point now = env.now();
  if (++dropped_count == 1 || now - dropped_logged_at >= log_interval) {
    dropped_logged_at = now;
    env.say(
        out.error().code == dropped_with_error ? severity::error : severity::warning,
        fmt::format("transform '{}' has dropped {} record(s) so far. {}", name, dropped_count, out.error().message));
  }
  return std::nullopt;
}

result<bool> transform_chain::link::selects(chained_record& one, error_handler& errors) const {
  if (!one.content || !only_if) return one.content.has_value();
  MOLDAU_TRY_ASSIGN(const auto holds, errors.run(stage::transformation, class_name, one.original,
                                                 [&] { return only_if->test(*one.content); }));
  if (!holds) one.content.reset();
  return holds && *holds != is_negated;
}

result<void> transform_chain::link::apply_each(std::span<chained_record> records, error_handler& errors) {
  for (chained_record& one : records) {
    MOLDAU_TRY_ASSIGN(const bool is_selected, selects(one, errors));
    if (!is_selected) continue;
    MOLDAU_TRY_ASSIGN(auto changed, errors.run(stage::transformation, class_name, one.original,
                                               [&] { return apply(*one.content, errors.env()); }));
    if (changed) {
      one.content = *std::move(changed);
    } else {
      one.content.reset();
    }
  }
  return {};
}

result<void> transform_chain::link::apply_batch(std::span<chained_record> records, error_handler& errors) const {
  std::vector<chained_record*> selected;
  std::vector<record*> contents;
  for (chained_record& one : records) {
    MOLDAU_TRY_ASSIGN(const bool is_selected, selects(one, errors));
    if (!is_selected) continue;
    selected.push_back(&one);
    contents.push_back(&*one.content);
  }
  MOLDAU_TRY_ASSIGN(const auto outcomes, batches->apply_all(contents));
  for (const std::string& warning : batches->take_warnings())
    errors.env().say(severity::warning, fmt::format("transform '{}': {}", name, warning));
  for (std::size_t i = 0; i < selected.size(); ++i) {
    if (!outcomes[i])
      MOLDAU_TRY(errors.run(stage::transformation, class_name, selected[i]->original, [&] { return outcomes[i]; }));
    if (!outcomes[i].value_or(false)) selected[i]->content.reset();
  }
  return {};
}

result<void> transform_chain::apply_all(std::span<chained_record> records, error_handler& errors) {
  for (link& one : links_)
    MOLDAU_TRY(one.batches != nullptr ? one.apply_batch(records, errors) : one.apply_each(records, errors));
  return {};
}

result<std::optional<record>> transform_chain::apply(record in, error_handler& errors, const handled_record& original) {
  chained_record one{std::move(in), original};
  MOLDAU_TRY(apply_all({&one, 1}, errors));
  return std::move(one.content);
}

result<named_converter> make_converter(const environment& in, const std::string& role) {
  // With a class of its own a connector's converter takes nothing from the worker, and without one nothing from the
  // connector: a lone `value.converter.schemas.enable` there has no effect, as in Kafka.
  const bool is_own = in.config.contains(role);
  const properties& from = is_own ? in.config : in.worker->all();
  const bool detects = detects_by_default(in, role);
  const std::string_view name = detects ? auto_converter::class_name : from.at(role);
  const auto type = in.known->find(abi::plugin_kind::converter, name);
  if (!type) return fail(errc::invalid_argument, fmt::format("{}: {}", role, type.error().message));
  named_converter out{(*type)->class_name, (*type)->make_converter()};
  const bool configures_detection = !is_own && has_detection_settings(*in.connector, settings({}, in.config), role);
  if (configures_detection && !detects) {
    in.say(severity::warning, fmt::format("{0}.* is ignored: it applies only if the connector also sets {0}", role));
  }
  // The two are never merged, so the worker's login can't reach a registry that a connector names.
  properties given = with_prefix(detects && configures_detection ? in.config : from, role + ".");
  // The registry is the exception: a converter that says nothing of one gets the worker's, with its login.
  const auto is_of_registry = [](const auto& one) {
    return one.first.starts_with("schema.registry.") || one.first.starts_with("basic.auth.") ||
           one.first.starts_with("bearer.auth.");
  };
  const auto is_url = [](const auto& key) { return key.name == "schema.registry.url"; };
  if (std::ranges::none_of(given, is_of_registry) && std::ranges::any_of((*type)->definition(), is_url)) {
    for (const auto& one : with_prefix(in.worker->all(), role + ".")) {
      if (is_of_registry(one)) given.insert(one);
    }
  }
  if (const auto rows = in.worker->all().find(role + ".rows"); detects && rows != in.worker->all().end()) {
    given.try_emplace("rows", rows->second);
  }
  // This is the default of JsonConverter, whose place it takes.
  const bool has_default_nulls = detects && given.try_emplace("replace.null.with.default", "true").second;
  // A captured NULL is the table's value, so the column's default would be wrong.
  if (role == "value.converter" && !is_own && !in.worker->is_given(role) &&
      in.connector->kind == abi::plugin_kind::source && in.connector->class_name.starts_with("io.debezium.")) {
    given.try_emplace("replace.null.with.default", "false");
  }
  const settings with((*type)->definition(), std::move(given));
  MOLDAU_TRY(out.by->configure(with, role.starts_with("key")));
  if (auto* const detecting = dynamic_cast<auto_converter*>(out.by.get())) {
    if (has_default_nulls) MOLDAU_TRY(detecting->keep_captured_nulls());
    if (skips_bad_records(in)) detecting->allow_mixed_forms();
    if (role == "value.converter" && only_prints_values(in)) detecting->keep_text();
    detecting->set_log([&in](const std::string& line) { in.say(severity::info, line); });
  }
  out.lender = dynamic_cast<lending_converter*>(out.by.get());
  return out;
}

sink_rows make_sink_rows(const environment& in, const named_converter& values,
                         std::function<void(const std::string&)> advise) {
  const auto* const detecting = dynamic_cast<const auto_converter*>(values.by.get());
  if (detecting == nullptr) return {};
  return {in.connector->class_name, settings({}, in.config), detecting->wants_rows(), std::move(advise)};
}

result<std::optional<record>> make_sink_record(const handled_record& which, typed_value key, typed_value content,
                                               named_converter& headers, error_handler& errors) {
  const record_view& raw = *which.original;
  record out{.topic = std::string(which.topic),
             .partition = which.partition,
             .key_schema = std::move(key.schema),
             .key = std::move(key.value),
             .value_schema = std::move(content.schema),
             .value = std::move(content.value),
             .offset = raw.offset.value(),
             .timestamp_type = raw.timestamp_type,
             .original_topic = std::string(which.topic),
             .original_partition = which.partition,
             .original_offset = raw.offset.value()};
  if (raw.timestamp_ms >= 0) out.timestamp_ms = raw.timestamp_ms;
  for (const header_view& one : raw.headers) {
    MOLDAU_TRY_ASSIGN(auto got, errors.run(stage::header_converter, headers.class_name, which,
                                           [&] { return headers.by->from_bytes(which.topic, one.value); }));
    if (!got) return std::nullopt;
    out.headers.push_back({std::string(one.key), std::move(got->schema), std::move(got->value)});
  }
  return out;
}

}  // namespace moldau::connect
