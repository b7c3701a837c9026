#include "common/s3/config_keys.hpp"
#include "common/http/http_settings.hpp"
#include "config.hpp"

namespace moldau::connectors::iceberg {

connect::config_definition sink_definition() {
  using s3::flag_key;
  using s3::number_key;
  using s3::secret_key;
  using s3::text_key;
  const auto unset_key = [](const char* name, const char* doc) {
    return connect::config_key{.name = name, .doc = doc};
  };
  connect::config_definition out;
  s3::add_group(
      out, "Tables",
      {text_key("iceberg.tables", "", "The tables, as NAMESPACE.TABLE; without routing, each gets every record"),
       text_key("iceberg.tables.route-field", "", "The field whose value chooses the tables, such as source.table"),
       flag_key("iceberg.tables.route-by-topic", "false", "The record's topic chooses the tables instead"),
       flag_key("iceberg.tables.dynamic-enabled", "false", "That value, in lower case, is the table's name"),
       text_key("iceberg.tables.default-commit-branch", "main", "The branch that is written"),
       text_key("iceberg.tables.default-id-columns", "", "The columns that identify a row"),
       text_key("iceberg.tables.default-partition-by", "", "The partitioning of new tables, such as day(created)"),
       unset_key("iceberg.table.*",
                 "NAME.route-regex, NAME.commit-branch, NAME.id-columns and NAME.partition-by, for one table"),
       unset_key("iceberg.tables.auto-create-props.*", "The properties of new tables"),
       unset_key("iceberg.tables.write-props.*",
                 "Replace a table's write properties, such as write.parquet.compression-codec"),
       flag_key("iceberg.tables.auto-create-enabled", "false", "Creates missing tables from their first record"),
       flag_key("iceberg.tables.evolve-schema-enabled", "false", "Adds, widens and makes optional columns as needed"),
       flag_key("iceberg.tables.ignore-unknown-fields", "false",
                "Drops fields without a column instead of refusing them"),
       flag_key("iceberg.tables.schema-force-optional", "false", "Makes the columns of new tables optional"),
       flag_key("iceberg.tables.schema-case-insensitive", "false", "Matches fields to columns regardless of case"),
       flag_key("iceberg.tables.defer-null-columns", "false",
                "A field gets its column only with its first value, also if it has a schema"),
       flag_key("iceberg.tables.round-nanoseconds", "false",
                "Rounds times down to microseconds instead of refusing them"),
       flag_key("iceberg.tables.upsert-mode-enabled", "false", "Each record replaces or deletes the row with its key"),
       text_key("iceberg.tables.cdc-field", "", "The field with the operation, such as __op; it turns upserts on"),
       text_key("unavailable.value.placeholder", "__debezium_unavailable_value",
                "An upsert with this value is refused")});
  s3::add_group(
      out, "Commits",
      {number_key("iceberg.control.commit.interval-ms", "300000", 0, s3::large_number,
                  "The longest wait of a record for its commit"),
       number_key("iceberg.control.commit.timeout-ms", "30000", 1, 1e9, "The longest time of a request to the catalog"),
       number_key("iceberg.buffer.bytes", "67108864", 1024, 1 << 30,
                  "The memory of a task for rows that aren't in files yet"),
       number_key("retry.backoff.ms", "5000", 0, 1e9, "The delay before a stalled task tries again")});
  s3::add_group(
      out, "Catalog",
      {s3::choice_key("iceberg.catalog.type", {"rest"}, "Only REST catalogs are supported"),
       s3::required_key("iceberg.catalog.uri", "The catalog's URL, without /v1"),
       unset_key("iceberg.catalog.warehouse", "The warehouse to ask the catalog for"),
       secret_key("iceberg.catalog.token", "A bearer token"),
       secret_key("iceberg.catalog.credential", "CLIENT_ID:SECRET, for tokens by OAuth 2"),
       unset_key("iceberg.catalog.oauth2-server-uri", "The token endpoint; the catalog's own if empty"),
       text_key("iceberg.catalog.scope", "catalog", "The scope of those tokens"),
       unset_key("iceberg.catalog.audience", "Their audience"), unset_key("iceberg.catalog.resource", "Their resource"),
       secret_key("iceberg.catalog.header.*", "Headers for each request to the catalog"),
       unset_key("iceberg.catalog.*", "Further properties of Iceberg's clients; unsupported ones are refused")});
  define_tls(out, "iceberg.catalog.ssl.", "Catalog");
  s3::add_group(out, "S3",
                {unset_key("iceberg.catalog.s3.endpoint", "The address of an S3 server other than Amazon's"),
                 {.name = "iceberg.catalog.s3.path-style-access",
                  .type = connect::config_type::boolean,
                  .doc = "Uses host/bucket/key instead of bucket.host/key"},
                 unset_key("iceberg.catalog.client.region", "The bucket's region; else AWS_REGION, or us-east-1"),
                 unset_key("iceberg.catalog.s3.access-key-id",
                           "Without it, credentials come from the catalog, the environment, a profile or a role"),
                 secret_key("iceberg.catalog.s3.secret-access-key", "The secret of that key"),
                 secret_key("iceberg.catalog.s3.session-token", "The token of temporary credentials"),
                 unset_key("iceberg.catalog.client.assume-role.arn", "A role to assume with those credentials"),
                 secret_key("iceberg.catalog.client.assume-role.external-id", "The external id that the role requires"),
                 unset_key("iceberg.catalog.s3.sse.type", "Server-side encryption: none, s3, kms or custom"),
                 secret_key("iceberg.catalog.s3.sse.key", "The KMS key, or your own key in base64")});
  return out;
}

}  // namespace moldau::connectors::iceberg
