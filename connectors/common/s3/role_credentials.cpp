#include "role_credentials.hpp"

#include <algorithm>
#include <cmath>
#include <fstream>
#include <sstream>
#include <string_view>
#include <utility>
#include <vector>

#include "common/http/http_client.hpp"
#include "core/values/iso_time.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/config.hpp"
#include "s3_xml.hpp"
#include "signature.hpp"

namespace moldau::connectors::s3 {
namespace {

using form_fields = std::vector<std::pair<std::string, std::string>>;

constexpr std::int64_t sts_timeout_ms = 10'000;
constexpr std::int64_t container_timeout_ms = 2000;
constexpr std::size_t credentials_bytes_max = 1U << 20U;

/// STS's codes that another attempt can cure. An identity token may be rotated meanwhile.
constexpr std::string_view transient_sts_codes[] = {
    "ExpiredToken", "ExpiredTokenException", "IDPCommunicationError", "InvalidIdentityToken", "RequestLimitExceeded",
    "Throttling",   "ThrottlingException"};

http_options service_options(std::string url, std::int64_t timeout_ms, const credential_environment& environment) {
  http_options out;
  out.urls = {std::move(url)};
  out.connect_timeout_ms = timeout_ms;
  out.read_timeout_ms = timeout_ms;
  out.request_timeout_ms = 3 * timeout_ms;
  out.response_bytes_max = credentials_bytes_max;
  out.is_cancelled = environment.is_cancelled;
  return out;
}

bool is_transient_status(int status) {
  return status == 408 || status == 429 || status >= 500;
}

result<std::string> read_token(const std::string& file) {
  const std::ifstream in(file);
  std::ostringstream text;
  text << in.rdbuf();
  std::string token(connect::detail::trim(text.view()));
  // The file may be missing for a moment while it is rotated.
  if (token.empty()) return connect::retriable("The token file " + file + " is empty or can't be read");
  return token;
}

/// Messages never quote the response, which may hold secrets.
result<credentials> checked_credentials(credentials found, std::string_view expiration, const std::string& service) {
  const auto expiry = values::parse_iso_time(connect::detail::trim(expiration));
  if (found.access_key.empty() || found.secret_key.empty() || (!expiration.empty() && !expiry)) {
    return connect::retriable("The response of " + service + " has no complete credentials");
  }
  if (expiry) found.expiry_s = expiry->ms / 1000;
  return found;
}

result<credentials> credentials_from_json(const std::string& body, const std::string& service) {
  const connect::value json = values::parse_json(body).value_or(connect::value());
  if (const std::string_view code = json["Code"].text(); !code.empty() && code != "Success") {
    return connect::retriable("The response of " + service + " has the code " + std::string(code));
  }
  return checked_credentials({std::string(json["AccessKeyId"].text()), std::string(json["SecretAccessKey"].text()),
                              std::string(json["Token"].text())},
                             json["Expiration"].text(), service);
}

result<std::string> request_body(http_client& client, const http_request& request, const std::string& service) {
  auto response = client.send(request);
  if (!response) return fail(response.error().code, "No response from " + service + ": " + response.error().message);
  if (response->is_success()) return std::move(response->body);
  const std::string message = "The response of " + service + " has the status " + std::to_string(response->status);
  // 401: the session of the metadata service has ended.
  return is_transient_status(response->status) || response->status == 401 ? connect::retriable(message)
                                                                          : connect::fatal(message);
}

bool is_container_host(std::string_view host) {
  const bool is_loopback = host.starts_with("127.") && host.find_first_not_of("0123456789.") == std::string_view::npos;
  return is_loopback || host == "localhost" || host == "[::1]" || host == "169.254.170.2" || host == "169.254.170.23" ||
         host == "[fd00:ec2::23]";
}

std::string sts_region(const role_options& role, const credential_environment& environment) {
  std::string region = role.sts_region;
  for (const char* const name : {"AWS_REGION", "AWS_DEFAULT_REGION"}) {
    if (region.empty()) region = environment.variable(name);
  }
  return region.empty() ? environment.region : region;
}

/// `caller` signs the request, if there is one.
result<credentials> call_sts(const std::string& action, const role_options& role, form_fields fields,
                             const credentials* caller, const credential_environment& environment) {
  fields.insert(fields.end(), {{"Action", action},
                               {"Version", "2011-06-15"},
                               {"RoleArn", role.arn},
                               {"RoleSessionName", role.session_name.empty() ? "moldau" : role.session_name}});
  if (!role.duration_s.empty()) fields.emplace_back("DurationSeconds", role.duration_s);
  const std::string body = url_query(std::move(fields)).substr(1);
  const std::string url = sts_url(role, environment);
  http_request request{.method = "POST",
                       .target = "/",
                       .headers = {{"Content-Type", "application/x-www-form-urlencoded"}},
                       .body = {body}};
  if (caller != nullptr) sign_request(request, url, *caller, sts_region(role, environment), environment.now_s(), "sts");
  const std::string failed = action + " of " + role.arn + " failed";
  const auto response = http_client(service_options(url, sts_timeout_ms, environment)).send(request);
  if (!response) return fail(response.error().code, failed + ": " + response.error().message);

  pugi::xml_document document;
  const pugi::xml_node root = parse_xml(document, response->body);
  if (response->is_success()) {
    const pugi::xml_node found = root.child((action + "Result").c_str()).child("Credentials");
    return checked_credentials(
        {found.child_value("AccessKeyId"), found.child_value("SecretAccessKey"), found.child_value("SessionToken")},
        found.child_value("Expiration"), "STS");
  }
  const std::string code = root.child("Error").child_value("Code");
  const std::string message = failed + " with status " + std::to_string(response->status) + " " + code + ": " +
                              root.child("Error").child_value("Message");
  const bool is_transient = is_transient_status(response->status) || std::ranges::count(transient_sts_codes, code) != 0;
  return is_transient ? connect::retriable(message) : connect::fatal(message);
}

}  // namespace

std::string sts_url(const role_options& role, const credential_environment& environment) {
  std::string url = role.sts_url;
  for (const char* const name : {"AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"}) {
    if (url.empty()) url = environment.variable(name);
  }
  if (!url.empty()) return url;
  const std::string region = sts_region(role, environment);
  return "https://sts." + region + ".amazonaws.com" + (region.starts_with("cn-") ? ".cn" : "");
}

result<std::string> instance_metadata_url(const credential_environment& environment) {
  using connect::detail::equals_without_case;
  if (equals_without_case(environment.variable("AWS_EC2_METADATA_DISABLED"), "true")) {
    return connect::fatal("AWS_EC2_METADATA_DISABLED turns the instance role off");
  }
  if (std::string url = environment.variable("AWS_EC2_METADATA_SERVICE_ENDPOINT"); !url.empty()) return url;
  const bool is_ipv6 = equals_without_case(environment.variable("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"), "IPv6");
  return is_ipv6 ? "http://[fd00:ec2::254]" : "http://169.254.169.254";
}

result<std::string> container_credentials_url(const credential_environment& environment) {
  if (const std::string path = environment.variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"); !path.empty()) {
    if (!path.starts_with('/')) return connect::fatal("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must begin with a slash");
    return "http://169.254.170.2" + path;
  }
  std::string url = environment.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
  const std::string origin = origin_of(url);
  constexpr std::string_view plain = "http://";
  if (url.empty() || origin.starts_with("https://") ||
      (origin.starts_with(plain) && is_container_host(origin.substr(plain.size(), origin.rfind(':') - plain.size())))) {
    return url;
  }
  return connect::fatal("AWS_CONTAINER_CREDENTIALS_FULL_URI must use https, loopback or the address of ECS or EKS");
}

result<credentials> request_instance_role(const credential_environment& environment) {
  MOLDAU_TRY_ASSIGN(std::string url, instance_metadata_url(environment));
  const double timeout_s =
      connect::detail::parse<double>(environment.variable("AWS_METADATA_SERVICE_TIMEOUT")).value_or(1);
  http_options options =
      service_options(std::move(url), std::llround(std::clamp(timeout_s, 0.1, 600.0) * 1000), environment);
  options.bypasses_proxy = true;
  http_client client(std::move(options));
  const std::string service = "the instance metadata service";
  const http_request login{
      .method = "PUT", .target = "/latest/api/token", .headers = {{"X-aws-ec2-metadata-token-ttl-seconds", "21600"}}};
  MOLDAU_TRY_ASSIGN(const std::string token, request_body(client, login, service));
  http_request request{.target = "/latest/meta-data/iam/security-credentials/",
                       .headers = {{"X-aws-ec2-metadata-token", std::string(connect::detail::trim(token))}}};
  MOLDAU_TRY_ASSIGN(const std::string roles, request_body(client, request, service + " about the instance's role"));
  const std::string_view role = connect::detail::trim(std::string_view(roles).substr(0, roles.find('\n')));
  if (role.empty()) return connect::fatal("The instance has no role");
  // Role names may have "+=,@", which the service expects as they are.
  request.target += role;
  MOLDAU_TRY_ASSIGN(const std::string body, request_body(client, request, service));
  return credentials_from_json(body, service);
}

result<credentials> request_container_role(const credential_environment& environment) {
  MOLDAU_TRY_ASSIGN(const std::string url, container_credentials_url(environment));
  if (url.empty()) {
    return connect::fatal(
        "The worker's environment has neither AWS_CONTAINER_CREDENTIALS_RELATIVE_URI nor "
        "AWS_CONTAINER_CREDENTIALS_FULL_URI");
  }
  std::string token = environment.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
  if (const std::string file = environment.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); !file.empty()) {
    MOLDAU_TRY_ASSIGN(token, read_token(file));
  }
  http_request request{.target = url};
  if (!token.empty()) request.headers.emplace_back("Authorization", token);
  http_options options = service_options(origin_of(url), container_timeout_ms, environment);
  options.bypasses_proxy = true;
  http_client client(std::move(options));
  const std::string service = "the container's credential service";
  MOLDAU_TRY_ASSIGN(const std::string body, request_body(client, request, service));
  return credentials_from_json(body, service);
}

result<credentials> assume_role(const role_options& role, const credentials& caller,
                                const credential_environment& environment) {
  form_fields fields;
  if (!role.external_id.empty()) fields.emplace_back("ExternalId", role.external_id);
  return call_sts("AssumeRole", role, std::move(fields), &caller, environment);
}

result<credentials> assume_role_with_web_identity(const role_options& role, const std::string& token_file,
                                                  const credential_environment& environment) {
  MOLDAU_TRY_ASSIGN(const std::string token, read_token(token_file));
  return call_sts("AssumeRoleWithWebIdentity", role, {{"WebIdentityToken", token}}, nullptr, environment);
}

}  // namespace moldau::connectors::s3
