#include "cdc/core/setting_rules.hpp"

#include "common/sql/url_parameters.hpp"

namespace moldau::connectors::cdc {

namespace {

using sql::treatment;

/// A name that ends with a dot stands for all that begin with it. The first rule that has a name applies.
constexpr sql::parameter_rule setting_rules[] = {
    {treatment::refused, "signal.kafka.topic", "",
     "Signals can't be read from a topic; use signal.data.collection or signal.file"},
    {treatment::refused, "notification.enabled.channels", "log jmx", "Notifications aren't supported"},
    {treatment::refused, "converters", "", "Java classes can't be loaded"},
    {treatment::refused, "post.processors", "",
     "Java classes can't be loaded. To get unchanged large values, set REPLICA IDENTITY FULL on their table"},
    {treatment::refused, "topic.naming.strategy",
     "io.debezium.schema.SchemaTopicNamingStrategy io.debezium.schema.DefaultTopicNamingStrategy",
     "Java classes can't be loaded; use RegexRouter"},
    {treatment::refused, "transaction.metadata.factory",
     "io.debezium.pipeline.txmetadata.DefaultTransactionMetadataFactory", "Java classes can't be loaded"},
    {treatment::refused, "sourceinfo.struct.maker",
     "io.debezium.connector.postgresql.PostgresSourceInfoStructMaker "
     "io.debezium.connector.mysql.MySqlSourceInfoStructMaker "
     "io.debezium.connector.mariadb.MariaDbSourceInfoStructMaker",
     "Java classes can't be loaded"},
    {treatment::refused, "snapshot.query.mode", "select_all", "Use snapshot.select.statement.overrides"},
    {treatment::ignored, "column.propagate.source.type datatype.propagate.source.type", "",
     "Schemas get no __debezium.source.column parameters. The SQL sink creates the source's "
     "types without them"},
    {treatment::ignored, "include.schema.comments", "false", "Schemas don't carry comments"},
    {treatment::refused, "replica.identity.autoset.values", "", "Run ALTER TABLE ... REPLICA IDENTITY yourself"},
    {treatment::refused, "slot.stream.params", "", "The options of pgoutput can't be changed"},
    {treatment::refused, "xmin.fetch.interval.ms", "0", "source.xmin is always null"},
    {treatment::refused, "gtid.source.includes gtid.source.excludes", "", "Transactions can't be filtered by server"},
    {treatment::refused, "gtid.ignore.on.recovery", "false", "Remove gtids from the offset instead"},
    {treatment::refused, "enable.time.adjuster", "false", "Years below 100 are never changed"},
    {treatment::refused, "table.ignore.builtin", "true", "The server's own tables can't be captured"},
    {treatment::refused, "database.ssl.truststore", "",
     "Java key stores can't be read: set database.serverSslCert to a PEM file"},
    {treatment::refused, "database.ssl.keystore", "", "Client certificates aren't supported for this database"},
    {treatment::refused, "guardrail.collections.max", "0", "Limit the tables with table.include.list"},
    {treatment::ignored, "schema.history.internal schema.history.internal. database.history database.history.", "",
     "The log itself describes the tables, so there is no schema history"},
    {treatment::ignored,
     "max.queue.size max.queue.size.in.bytes poll.interval.ms query.fetch.size snapshot.fetch.size "
     "snapshot.max.threads snapshot.tables.order.by.row.count min.row.count.to.stream.results streaming.delay.ms "
     "slot.max.retries slot.retry.delay.ms lsn.flush.timeout. connect.keep.alive connect.keep.alive. "
     "database.query.timeout.ms database.server.id.offset database.protocol database.jdbc.driver database.ssl. "
     "schema.refresh.mode snapshot.isolation.mode snapshot.locking.mode incremental.snapshot. signal. notification. "
     "read.only use.nongraceful.disconnect binlog.net. binlog.buffer.size custom.metric.tags topic.cache.size "
     "internal. "
     "event.deserialization.failure.handling.mode inconsistent.schema.handling.mode gtid.source.filter.dml.events "
     "connection.validation.timeout.ms executor.shutdown.timeout.ms guardrail. include.schema.changes",
     "", "It tunes a part of Debezium that this connector doesn't have"},
};

const sql::parameter_rule* setting_rule_for(std::string_view key) {
  for (const sql::parameter_rule& rule : setting_rules) {
    for (const std::string_view name : sql::split_words(rule.names)) {
      if (name.ends_with('.') ? key.starts_with(name) : key == name) return &rule;
    }
  }
  return nullptr;
}

bool is_declared(std::string_view key, const config_definition& declared) {
  return std::ranges::find(declared, key, &connect::config_key::name) != declared.end();
}

}  // namespace

settings with_current_names(const settings& with) {
  connect::properties all = with.all();
  const auto rename = [&](const std::string& old, const std::string& current) {
    if (with.has(old)) all.try_emplace(current, with.text(old));
  };
  rename("database.server.name", "topic.prefix");
  for (const std::string subject : {"table", "schema", "database", "column"}) {
    rename(subject + ".whitelist", subject + ".include.list");
    rename(subject + ".blacklist", subject + ".exclude.list");
  }
  // The current names of these two have defaults, which `with` already holds.
  if (with.flag("sanitize.field.names")) all["field.name.adjustment.mode"] = "avro";
  if (with.has("toasted.value.placeholder"))
    all["unavailable.value.placeholder"] = with.text("toasted.value.placeholder");
  return {{}, std::move(all)};
}

bool is_driver_parameter(std::string_view key, const config_definition& declared) {
  return (key.starts_with("database.") || key.starts_with("driver.")) && !is_declared(key, declared) &&
         setting_rule_for(key) == nullptr;
}

setting_review review_settings(const settings& with, const config_definition& declared) {
  setting_review out;
  for (const auto& [key, text] : with.all()) {
    if (is_declared(key, declared) || is_driver_parameter(key, declared)) continue;
    const sql::parameter_rule* const rule = setting_rule_for(key);
    // The worker warns of unknown keys.
    if (rule == nullptr) continue;
    const std::string_view given = trim(text);
    const auto is_given = [&](std::string_view one) { return equals_without_case(one, given); };
    if (std::ranges::any_of(sql::split_words(rule->values), is_given)) continue;
    if (rule->how == treatment::ignored) {
      out.warnings.push_back(key + " is ignored. " + std::string(rule->note));
    } else if (rule->how == treatment::refused && !given.empty()) {
      out.refused.push_back({key, key + " is refused. " + std::string(rule->note)});
    }
  }
  return out;
}

}  // namespace moldau::connectors::cdc
