#include "cdc/postgres/postgres_source.hpp"

#include "cdc/postgres/postgres_readers.hpp"
#include "cdc/postgres/postgres_slot.hpp"
#include "core/values/common_settings.hpp"

namespace moldau::connectors::cdc {

namespace {

result<sql::access> postgres_access(const settings& with) {
  MOLDAU_TRY_ASSIGN(sql::access out,
                    database_access(with, postgres_source::definition(), sql::database_kind::postgres));
  out.url.database = trim(with.text("database.dbname"));
  for (const std::string name : {"sslmode", "sslcert", "sslkey", "sslpassword", "sslrootcert"}) {
    const std::string_view text = trim(with.text("database." + name));
    if (!text.empty())
      out.url.parameters.try_emplace(name, name == "sslmode" ? sql::lower_case(text) : std::string(text));
  }
  // The default must not override a driver's ssl=true.
  if (out.url.parameter("sslmode") == "prefer") out.url.parameters.erase("sslmode");
  return out;
}

}  // namespace

schema postgres_source_schema() {
  return common_source_schema("postgresql")
      .field("schema", schema::string())
      .field("table", schema::string())
      .field("txId", schema::int64().optional())
      .field("lsn", schema::int64().optional())
      .field("xmin", schema::int64().optional())
      .field("origin", schema::string().optional())
      .field("origin_lsn", schema::int64().optional());
}

postgres_source_info::postgres_source_info(const capture_setup& setup, std::string_view database)
    : schema_(setup.source_schema), name_(setup.options.prefix), database_(database) {}

value postgres_source_info::make(const value& space, const value& table, const value& snapshot, lsn position) const {
  char sequence[64];
  char* end = sequence;
  const auto append = [&](std::string_view text) { end = std::ranges::copy(text, end).out; };
  append(last_commit == 0 ? "[null" : "[\"");
  if (last_commit != 0) end = std::to_chars(end, end + 20, last_commit).ptr;
  append(last_commit == 0 ? ",\"" : "\",\"");
  end = std::to_chars(end, end + 20, position).ptr;
  append("\"]");
  return value::structure(schema_, {version_, connector_, name_, time_us / 1000, snapshot, database_,
                                    std::string_view(sequence, end), time_us, time_us * 1000, space, table, xid,
                                    static_cast<std::int64_t>(position), nullptr, origin, origin_position});
}

config_definition postgres_source::definition() {
  config_definition out = capture_keys(5432, "schema");
  connect::config_key slot = text_key("slot.name", "debezium", "The replication slot; each connector needs its own");
  slot.check = [](std::string_view name) {
    const bool is_valid = !name.empty() && name.size() < 64 &&
                          name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") == std::string_view::npos;
    return is_valid ? "" : "A slot's name has up to 63 lower-case letters, digits and underscores";
  };
  connect::config_key publication = choice_key(
      "publication.autocreate.mode", {"filtered", "all_tables", "no_tables", "disabled"},
      "The tables of the publication, if it has to be created. Unless it is set, the connector creates it as "
      "filtered, and adds no tables to one that others have created");
  publication.default_value.reset();
  const config_definition own = {
      {.name = "database.dbname", .is_required = true, .importance = connect::importance::high, .doc = "The database"},
      choice_key("database.sslmode", {"prefer", "disable", "allow", "require", "verify-ca", "verify-full"},
                 "Whether TLS is used, and how the server's certificate is checked"),
      text_key("database.sslrootcert", std::nullopt, "A PEM file with the trusted authorities"),
      text_key("database.sslcert", std::nullopt, "The file of the client's certificate"),
      text_key("database.sslkey", std::nullopt, "The file of the client's key"),
      {.name = "database.sslpassword", .type = config_type::password, .doc = "The password of the client's key"},
      choice_key("plugin.name", {"pgoutput", "decoderbufs", "wal2json"}, "pgoutput is always used"),
      std::move(slot),
      flag_key("slot.drop.on.stop", false, "Drops the slot when the task stops; for tests"),
      flag_key("slot.failover", false, "Creates a slot that standbys can take over (PostgreSQL 17)"),
      text_key("publication.name", "dbz_publication", "The publication that says which tables are streamed"),
      std::move(publication),
      choice_key(
          "missing.identity.handling.mode", {"fail", "publish"},
          "For a table without a key or a replica identity, whose updates and deletes PostgreSQL refuses once it "
          "is published. With fail, the connector never publishes it"),
      flag_key("publish.via.partition.root", false, "Sends the changes of partitions to their root table's topic"),
      choice_key("offset.mismatch.strategy", {"trust_offset", "trust_slot", "trust_greater_lsn", "no_validation"},
                 "With trust_offset, an offset from another server or behind the slot fails the task"),
      choice_key("lsn.flush.mode", {"connector", "connector_and_driver", "manual"},
                 "With manual, the slot is never advanced"),
      number_key("lsn.flush.delay.ms", 0, 0,
                 "Keeps the slot this far behind the stored offset, for a standby Kafka cluster with an older one"),
      flag_key("flush.lsn.source", true, "False means lsn.flush.mode=manual"),
      choice_key("interval.handling.mode", {"string", "numeric"}, "The form of intervals"),
      choice_key("varbit.handling.mode", {"string", "bits"},
                 "The form of varbit values. Only string keeps their length"),
      choice_key("hstore.handling.mode", {"json", "map"}, "The form of hstore values"),
      number_key("money.fraction.digits", 2, 0, "The scale of money"),
      {.name = "include.unknown.datatypes",
       .type = config_type::boolean,
       .doc = "Columns of other types are sent as their text. With true they are bytes, and with false left out"},
      text_key("unavailable.value.placeholder", "__debezium_unavailable_value",
               "Stands for a large value that an update has left alone"),
      patterns_key("message.prefix.include.list", "the prefixes of the logical decoding messages to send"),
      patterns_key("message.prefix.exclude.list", "the prefixes of the logical decoding messages to leave out"),
  };
  out.insert(out.end(), own.begin(), own.end());
  return out;
}

std::vector<connect::config_mistake> postgres_source::check(const settings& with) {
  std::vector<connect::config_mistake> out;
  const auto options = capture_options::from(with, "schema");
  const auto to = postgres_access(with);
  add_setting_mistakes(out, with, definition(), !options ? &options.error() : !to ? &to.error() : nullptr);
  if (!to || !with.has("database.hostname") || !with.has("database.user") || !with.has("database.dbname")) return out;
  if (const auto done = postgres_session::try_login(*to); !done && !values::common::waits_out(with, done.error())) {
    out.push_back({"database.hostname", "Could not connect: " + done.error().message});
  }
  return out;
}

result<void> postgres_source::start(const settings& with, connect::source_context& context) {
  MOLDAU_TRY_ASSIGN(capture_options options, capture_options::from(with, "schema"));
  MOLDAU_TRY_ASSIGN(access_, postgres_access(with));
  MOLDAU_TRY(prepare(std::move(options), definition(), context, "postgresql", postgres_source_schema()));
  for (const std::string& one : access_.url.warnings) setup().warn(one);
  if (!is_set_to(with, "plugin.name", "pgoutput"))
    setup().warn("plugin.name is ignored: pgoutput gives the same records");
  return {};
}

result<capture_task::reader_pointer> postgres_source::open_snapshot(const value& offset, bool is_passive) {
  value from = offset;
  if (!has_used_slot_ && setup().options.snapshot == snapshot_mode::always && offset.find(new_tables_key) != nullptr) {
    // This mode reads all tables at a start, not only the new ones.
    MOLDAU_TRY_ASSIGN(postgres_offset parsed, postgres_offset::from(offset));
    parsed.new_tables.clear();
    from = parsed.to_snapshot_value(false);
  }
  auto out = open_postgres_snapshot(access_, setup(), from, is_passive, writer());
  has_used_slot_ = has_used_slot_ || (out && !is_passive);
  return out;
}

result<capture_task::reader_pointer> postgres_source::open_stream(const value& offset) {
  auto out = open_postgres_stream(access_, setup(), offset, writer());
  has_used_slot_ = has_used_slot_ || out.has_value();
  return out;
}

result<std::vector<listed_column>> postgres_source::list_columns() {
  MOLDAU_TRY_ASSIGN(const auto session, postgres_session::open(access_, false, setup()));
  MOLDAU_TRY_ASSIGN(
      const text_rows rows,
      session->query("SELECT nspname, relname, attname FROM pg_catalog.pg_attribute JOIN "
                     "pg_catalog.pg_class c ON c.oid = attrelid JOIN pg_catalog.pg_namespace n ON n.oid = "
                     "relnamespace WHERE relkind IN ('r', 'p') AND c.oid >= 16384 AND attnum > 0 AND NOT "
                     "attisdropped"));
  std::vector<listed_column> out;
  out.reserve(rows.size());
  for (const auto& row : rows) out.push_back({{row[0].value_or(""), row[1].value_or("")}, row[2].value_or("")});
  return out;
}

result<void> postgres_source::drop_slot() const {
  MOLDAU_TRY_ASSIGN(const auto session, postgres_session::open(access_, true, setup()));
  MOLDAU_TRY(session->query("DROP_REPLICATION_SLOT " + postgres_name(slot_name(setup())) + " WAIT"));
  return {};
}

void postgres_source::stop() {
  capture_task::stop();
  if (!has_used_slot_) return;
  const std::string name = slot_name(setup());
  if (setup().options.all.flag("slot.drop.on.stop")) {
    const auto dropped = drop_slot();
    if (dropped) return;
    setup().warn("The replication slot can't be dropped: " + dropped.error().message);
  }
  setup().context.log(severity::info,
                      "The replication slot " + name +
                          " stays, and PostgreSQL keeps its log for it. If the connector won't run again: "
                          "SELECT pg_drop_replication_slot('" +
                          name + "')");
}

}  // namespace moldau::connectors::cdc
