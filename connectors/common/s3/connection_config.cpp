#include "connection_config.hpp"

#include <algorithm>

#include "common/http/http_settings.hpp"
#include "core/values/base64.hpp"
#include "core/values/common_settings.hpp"

namespace moldau::connectors::s3 {
namespace {

constexpr std::int64_t validation_timeout_ms = 10'000;

constexpr foreign_key unsupported_connection_keys[] = {
    {"storage.class", "io.confluent.connect.s3.storage.S3Storage", "Java classes can't be loaded"},
    {"aws.sts.role.arn", "", "this class takes s3.credentials.provider.sts.role.arn"},
    {"sts.role.arn", "", "this class takes s3.credentials.provider.sts.role.arn"},
    {"s3.credentials.provider.aws.access.key.id", "", "this class takes aws.access.key.id and aws.secret.access.key"},
};

constexpr std::string_view assume_role_class = "AwsAssumeRoleCredentialsProvider";
/// The classes of versions 1 and 2 of the AWS SDK for Java, and Confluent's own.
constexpr std::pair<std::string_view, credential_provider> provider_classes[] = {
    {"", credential_provider::any},
    {"DefaultAWSCredentialsProviderChain", credential_provider::any},
    {"DefaultCredentialsProvider", credential_provider::any},
    {assume_role_class, credential_provider::any},
    {"EnvironmentVariableCredentialsProvider", credential_provider::environment},
    {"WebIdentityTokenCredentialsProvider", credential_provider::web_identity},
    {"WebIdentityTokenFileCredentialsProvider", credential_provider::web_identity},
    {"ProfileCredentialsProvider", credential_provider::profile},
    {"ContainerCredentialsProvider", credential_provider::container},
    {"InstanceProfileCredentialsProvider", credential_provider::instance},
    {"EC2ContainerCredentialsProviderWrapper", credential_provider::container_or_instance},
};

/// These become a part of a host name.
bool is_host_label(std::string_view name, std::string_view punctuation) {
  return !name.empty() && std::ranges::all_of(name, [&](char one) {
    return (one >= 'a' && one <= 'z') || (one >= 'A' && one <= 'Z') || (one >= '0' && one <= '9') ||
           punctuation.contains(one);
  });
}

void read_endpoint(const connect::settings& with, s3_options& to, mistakes& out) {
  if (!to.bucket.empty() && !is_host_label(to.bucket, ".-_")) {
    refuse(out, "s3.bucket.name", "must be the bucket's name alone, without s3:// or a folder");
  }
  if (!is_host_label(to.region, "-_")) refuse(out, "s3.region", "must be a region's name, such as eu-central-1");
  std::string url = trimmed(with, "store.url");
  if (with.flag("s3.wan.mode")) {
    if (to.has_bucket_in_path || !url.empty()) {
      refuse(out, "s3.wan.mode", "needs s3.path.style.access.enabled=false, and no store.url");
    }
    url = "https://s3-accelerate.amazonaws.com";
  }
  if (url.empty()) url = "https://s3." + to.region + ".amazonaws.com" + (to.region.starts_with("cn-") ? ".cn" : "");
  if (!url.contains("://")) url.insert(0, "https://");
  if (origin_of(url).empty() || url.find_first_of("@?#") != std::string::npos) {
    refuse(out, "store.url", "must be a URL such as http://host:9000, without a user or a query");
  } else if (!to.has_bucket_in_path) {
    url.insert(url.find("://") + 3, to.bucket + ".");
  }
  to.http.urls = {url};
}

role_options read_role(const connect::settings& with, mistakes& out) {
  const std::string sts = "s3.credentials.provider.sts.";
  role_options role{.arn = trimmed(with, sts + "role.arn"),
                    .session_name = trimmed(with, sts + "role.session.name"),
                    .external_id = trimmed(with, sts + "role.external.id"),
                    .duration_s = trimmed(with, sts + "role.session.duration"),
                    .sts_region = trimmed(with, sts + "region"),
                    .sts_url = trimmed(with, sts + "endpoint")};
  if (role.arn.empty()) return {};
  if (!role.sts_region.empty() && !is_host_label(role.sts_region, "-_")) {
    refuse(out, sts + "region", "must be a region's name, such as eu-central-1");
  }
  if (role.sts_url.empty()) return role;
  if (!role.sts_url.contains("://")) role.sts_url.insert(0, "https://");
  if (origin_of(role.sts_url).empty() || role.sts_url.find_first_of("@?#") != std::string::npos) {
    refuse(out, sts + "endpoint", "must be a URL such as https://host, without a user or a query");
  }
  return role;
}

void read_access(const connect::settings& with, credential_options& to, mistakes& out) {
  to.configured = {trimmed(with, "aws.access.key.id"), trimmed(with, "aws.secret.access.key"),
                   trimmed(with, "aws.session.token")};
  to.profile = trimmed(with, "aws.profile");
  if (to.configured.access_key.empty() != to.configured.secret_key.empty()) {
    refuse(out, "aws.access.key.id", "and aws.secret.access.key go together");
  }
  if (to.configured.access_key.empty() && !to.configured.session_token.empty()) {
    refuse(out, "aws.session.token", "needs aws.access.key.id");
  }
  if (!to.configured.access_key.empty() && !to.profile.empty()) {
    refuse(out, "aws.profile", "can't be combined with aws.access.key.id");
  }
  const std::string provider = class_of(with, "s3.credentials.provider.class");
  const auto* const known = std::ranges::find(provider_classes, provider, [](auto one) { return one.first; });
  if (known == std::end(provider_classes)) {
    return refuse(out, "s3.credentials.provider.class",
                  "isn't supported with this class: credentials come from keys, the environment, a profile or a role");
  }
  to.provider = known->second;
  to.role = read_role(with, out);
  if (provider == assume_role_class && to.role.arn.empty()) {
    refuse(out, "s3.credentials.provider.sts.role.arn", "is needed by " + provider);
  }
}

void read_encryption(const connect::settings& with, s3_options& to, mistakes& out) {
  const std::string algorithm = trimmed(with, "s3.ssea.name");
  const std::string kms_key = trimmed(with, "s3.sse.kms.key.id");
  const std::string customer_key = trimmed(with, "s3.sse.customer.key");
  const std::string header = "x-amz-server-side-encryption";
  if (!kms_key.empty() && algorithm != "aws:kms") refuse(out, "s3.sse.kms.key.id", "needs s3.ssea.name=aws:kms");
  if (customer_key.empty()) {
    if (!algorithm.empty()) to.creation_headers.emplace_back(header, algorithm);
    if (!kms_key.empty()) to.creation_headers.emplace_back(header + "-aws-kms-key-id", kms_key);
    return;
  }
  const auto key = values::from_base64(customer_key);
  if (!key || key->size() != 32 || algorithm == "aws:kms") {
    return refuse(out, "s3.sse.customer.key", "must be 32 bytes in base64, and can't be combined with aws:kms");
  }
  to.content_headers = {{header + "-customer-algorithm", "AES256"},
                        {header + "-customer-key", customer_key},
                        {header + "-customer-key-MD5", md5_base64(*key)}};
}

}  // namespace

void define_connection(connect::config_definition& to) {
  add_group(
      to, "Connection",
      {required_key("s3.bucket.name", "The bucket, which must exist"),
       text_key("s3.region", "us-west-2", "The bucket's region"),
       text_key("store.url", "", "The address of an S3 server other than Amazon's"),
       text_key("storage.class", "io.confluent.connect.s3.storage.S3Storage", "Only the default is supported"),
       flag_key("s3.path.style.access.enabled", "true", "Uses host/bucket/key instead of bucket.host/key"),
       flag_key("s3.wan.mode", "false", "Uses Amazon's accelerated endpoint"),
       text_key("aws.access.key.id", "", "Without it, credentials come from the environment, a profile or a role"),
       secret_key("aws.secret.access.key", "The secret of aws.access.key.id"),
       secret_key("aws.session.token", "The token of temporary credentials"),
       text_key("aws.profile", "", "A profile in the worker's ~/.aws/credentials"),
       text_key("s3.credentials.provider.class", "", "One of the AWS SDK's providers; its default chain if empty"),
       text_key("s3.credentials.provider.sts.role.arn", "", "A role to assume with the other credentials"),
       text_key("s3.credentials.provider.sts.role.session.name", "", "The name of the role's session"),
       secret_key("s3.credentials.provider.sts.role.external.id", "The external id that the role requires"),
       number_key("s3.credentials.provider.sts.role.session.duration", "3600", 900, 43200, "The session's seconds"),
       text_key("s3.credentials.provider.sts.region", "", "The region of STS; AWS_REGION or the bucket's if empty"),
       text_key("s3.credentials.provider.sts.endpoint", "", "Another address of STS, for assuming this role"),
       text_key("s3.proxy.url", "", "An HTTP proxy"),
       text_key("s3.proxy.user", "", "The proxy's user"),
       secret_key("s3.proxy.password", "The proxy's password"),
       choice_key("s3.ssea.name", {"", "AES256", "aws:kms"}, "Server-side encryption"),
       text_key("s3.sse.kms.key.id", "", "The KMS key for aws:kms"),
       secret_key("s3.sse.customer.key", "Your own key for server-side encryption, in base64"),
       number_key("s3.part.retries", "3", 0, 1e9, "Retries of a request before the task reports a stall"),
       number_key("s3.retry.backoff.ms", "200", 0, 1e9, "The delay before the first retry; it doubles"),
       number_key("retry.backoff.ms", "5000", 0, 1e9, "The delay before a stalled task tries again"),
       number_key("s3.timeout.ms", "50000", 1, 1e9, "The longest silence of the server during a request")});
  define_tls(to, "s3.ssl.", "Connection");
}

s3_options read_connection(const connect::settings& with, mistakes& out) {
  s3_options options{.bucket = trimmed(with, "s3.bucket.name"),
                     .region = trimmed(with, "s3.region"),
                     .has_bucket_in_path = with.flag("s3.path.style.access.enabled"),
                     .retries = with.integer("s3.part.retries"),
                     .backoff_ms = with.integer("s3.retry.backoff.ms")};
  options.http.read_timeout_ms = with.integer("s3.timeout.ms");
  options.http.connect_timeout_ms = std::min<std::int64_t>(options.http.read_timeout_ms, 10'000);
  options.http.proxy = trimmed(with, "s3.proxy.url");
  options.http.proxy_user = trimmed(with, "s3.proxy.user");
  options.http.proxy_password = with.text("s3.proxy.password");
  read_endpoint(with, options, out);
  read_access(with, options.access, out);
  read_encryption(with, options, out);
  check_tls(with, "s3.ssl.", out);
  read_tls(with, "s3.ssl.", options.http);
  refuse_in_use(with, unsupported_connection_keys, out);
  return options;
}

mistakes try_connection(const connect::settings& with, s3_options options, const std::string& prefix) {
  options.http.request_timeout_ms = validation_timeout_ms;
  s3_client client(std::move(options), nullptr);
  const auto listed = client.list(prefix, "", 1);
  if (listed || values::common::waits_out(with, listed.error())) return {};
  return {{client.suspect_key(), listed.error().message}};
}

bool has_valid_values(const connect::config_definition& keys, const connect::settings& with) {
  return std::ranges::all_of(connect::validate(keys, with.all()),
                             [](const connect::config_value& one) { return one.errors.empty(); });
}

std::string folder_prefix(const connect::settings& with, const std::string& key, const std::string& delimiter,
                          mistakes& out) {
  std::string folder = trimmed(with, key);
  while (folder.ends_with('/')) folder.pop_back();
  const std::string padded = "/" + folder + "/";
  if (folder.empty()) return folder;
  if (padded.contains("//") || padded.contains("/./") || padded.contains("/../")) {
    refuse(out, key, "must be a folder such as data/topics, without a leading slash, '.' or '..'");
  }
  return folder + delimiter;
}

std::string bytes_separator(const connect::settings& with) {
  if (!with.has("format.bytearray.separator")) return "\n";
  const std::string_view text = with.text("format.bytearray.separator");
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const std::size_t escape =
        text[i] == '\\' && i + 1 < text.size() ? std::string_view("nrt0\\").find(text[i + 1]) : std::string_view::npos;
    out.push_back(escape == std::string_view::npos ? text[i] : "\n\r\t\0\\"[escape]);
    if (escape != std::string_view::npos) ++i;
  }
  return out;
}

}  // namespace moldau::connectors::s3
