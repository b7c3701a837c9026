// Every service here is a mock on loopback. AWS's own addresses are only compared as text.
#include <gmock/gmock.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <fstream>
#include <mutex>

#include "../aiven_config.hpp"
#include "common/s3/role_credentials.hpp"
#include "common/tests/scripted_server.hpp"
#include "common/tests/server_process.hpp"
#include "drivers.hpp"

namespace moldau::connectors::s3::testing {
namespace {

using test_support::scripted_server;
using ::testing::HasSubstr;

/// Keeps the whole program away from the machine's roles, also if it is run by hand.
class without_aws_roles final : public ::testing::Environment {
 public:
  void SetUp() override {
    std::vector<std::string> names;
    for (char** one = environ; *one != nullptr; ++one) {
      const std::string_view text = *one;
      if (text.starts_with("AWS_")) names.emplace_back(text.substr(0, text.find('=')));
    }
    for (const std::string& name : names) unsetenv(name.c_str());
    setenv("AWS_EC2_METADATA_DISABLED", "true", 1);
    setenv("AWS_CONFIG_FILE", "/dev/null", 1);
    setenv("AWS_SHARED_CREDENTIALS_FILE", "/dev/null", 1);
    setenv("no_proxy", "127.0.0.1", 1);
  }
};
// NOLINTNEXTLINE(cert-err58-cpp,bugprone-throwing-static-initialization): GoogleTest registers its tests this way too
[[maybe_unused]] const auto* const aws_guard = ::testing::AddGlobalTestEnvironment(new without_aws_roles);

/// 2100-01-01T00:00:00Z
constexpr std::time_t mock_expiry_s = 4'102'444'800;

/// One server plays the metadata service, the container's service, STS and S3. Each answer has a new access key.
class S3Roles : public ::testing::Test {
 protected:
  scripted_server::response respond(const scripted_server::request& one) {
    const std::scoped_lock lock(mutex_);
    requests_.push_back(one);
    const std::string target = one.target();
    if (target.starts_with("/bucket")) {
      if (one.headers.contains("Credential=" + accepted_key_ + "/")) return {200, "<ListBucketResult/>"};
      return {400, "<Error><Code>" + rejection_ + "</Code></Error>"};
    }
    if (failure_) return *failure_;
    if (one.line.starts_with("PUT /latest/api/token ")) {
      return {one.has("X-aws-ec2-metadata-token-ttl-seconds: 21600") ? 200 : 400, "session"};
    }
    if (target.starts_with("/latest/") && !one.has("X-aws-ec2-metadata-token: session")) return {401};
    if (target == "/latest/meta-data/iam/security-credentials/") return {200, "worker\n"};
    const std::string number = std::to_string(++issued_);
    if (target == "/latest/meta-data/iam/security-credentials/worker" || target == "/task?id=1") {
      return {200, R"({"AccessKeyId":")" + std::string(target.starts_with("/task") ? "container" : "instance") +
                       number + R"(","SecretAccessKey":"s","Token":"t","Expiration":"2100-01-01T00:00:00Z"})"};
    }
    const bool is_web = one.body.starts_with("Action=AssumeRoleWithWebIdentity&");
    const std::string result = is_web ? "AssumeRoleWithWebIdentityResult" : "AssumeRoleResult";
    return {200, "<R><" + result + "><Credentials><AccessKeyId>" + (is_web ? "web" : "role") + number +
                     "</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>"
                     "2100-01-01T00:00:00.000000+00:00</Expiration></Credentials></" +
                     result + "></R>"};
  }
  scripted_server::request last_request() {
    const std::scoped_lock lock(mutex_);
    return requests_.at(requests_.size() - 1);
  }
  void fail_with(std::optional<scripted_server::response> response) {
    const std::scoped_lock lock(mutex_);
    failure_ = std::move(response);
  }
  void accept_only(const std::string& key, const std::string& rejection) {
    const std::scoped_lock lock(mutex_);
    accepted_key_ = key;
    rejection_ = rejection;
  }
  std::string write(const std::string& name, const std::string& text) {
    std::ofstream(folder_.path() / name) << text;
    return folder_.path() / name;
  }
  /// The access key, or the error.
  std::string find(const credential_options& options = {}) {
    const auto found = find_credentials(options, environment_);
    return found ? found->access_key : found.error().message;
  }
  s3_options with_role() {
    return options_of<confluent_sink_keys>(
               {{"format.class", "JsonFormat"},
                {"store.url", server_.url()},
                {"s3.retry.backoff.ms", "0"},
                {"s3.credentials.provider.class", "io.confluent.connect.s3.auth.AwsAssumeRoleCredentialsProvider"},
                {"s3.credentials.provider.sts.role.arn", "arn:r"},
                {"s3.credentials.provider.sts.role.session.name", "n"},
                {"s3.credentials.provider.sts.role.external.id", "e"},
                {"s3.credentials.provider.sts.region", "eu-west-3"},
                {"s3.credentials.provider.sts.endpoint", server_.url()}})
        .connection;
  }

  std::mutex mutex_;
  std::vector<scripted_server::request> requests_;
  std::optional<scripted_server::response> failure_;
  std::string accepted_key_;
  std::string rejection_;
  std::atomic<int> issued_ = 0;
  scripted_server server_{[this](const scripted_server::request& one) { return respond(one); }};
  test_support::temporary_folder folder_;
  connect::properties variables_ = {{"AWS_EC2_METADATA_SERVICE_ENDPOINT", server_.url() + "/"},
                                    {"AWS_ENDPOINT_URL_STS", server_.url()},
                                    {"AWS_CONFIG_FILE", folder_.path() / "config"},
                                    {"AWS_SHARED_CREDENTIALS_FILE", folder_.path() / "credentials"}};
  std::time_t now_s_ = mock_expiry_s - 3600;
  std::vector<std::string> warnings_;
  credential_environment environment_{.variable = [this](const char* name) { return variables_[name]; },
                                      .now_s = [this] { return now_s_; },
                                      .warn = [this](const std::string& line) { warnings_.push_back(line); }};
};

TEST(S3RoleAddresses, AreThoseOfTheSdks) {
  connect::properties variables;
  const credential_environment environment{.variable = [&](const char* name) { return variables[name]; },
                                           .region = "cn-north-1"};
  EXPECT_EQ(instance_metadata_url(environment), "http://169.254.169.254");
  variables["AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"] = "ipv6";
  EXPECT_EQ(instance_metadata_url(environment), "http://[fd00:ec2::254]");
  EXPECT_FALSE(instance_metadata_url({})) << "this program must not be able to reach the real service";

  EXPECT_EQ(sts_url({}, environment), "https://sts.cn-north-1.amazonaws.com.cn");
  variables["AWS_REGION"] = "eu-west-1";
  EXPECT_EQ(sts_url({}, environment), "https://sts.eu-west-1.amazonaws.com");

  EXPECT_EQ(container_credentials_url(environment), "");
  for (const char* url : {"http://169.254.170.23/v1/credentials", "http://[fd00:ec2::23]/v1", "https://a.example/"}) {
    variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = url;
    EXPECT_EQ(container_credentials_url(environment), url);
  }
  for (const char* url : {"http://a.example/", "http://127.0.0.1.example/", "ftp://127.0.0.1/"}) {
    variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = url;
    EXPECT_FALSE(container_credentials_url(environment)) << url;
  }
  variables["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"] = "/v2/credentials/a";
  EXPECT_EQ(container_credentials_url(environment), "http://169.254.170.2/v2/credentials/a");
}

TEST_F(S3Roles, TheDefaultChainHasTheOrderOfTheSdks) {
  write("config", "[default]\nregion=eu-west-1\n[profile b]\naws_access_key_id=b\naws_secret_access_key=s\n");
  EXPECT_EQ(find_credentials({}, environment_), (credentials{"instance1", "s", "t", mock_expiry_s}));

  variables_["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = server_.url() + "/task?id=1";
  variables_["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] = write("pod", "pod-token\n");
  EXPECT_EQ(find(), "container2");
  EXPECT_TRUE(last_request().has("Authorization: pod-token"));

  write("credentials", "[default]\r\naws_access_key_id = d # mine\r\naws_secret_access_key=s=\r\naws_session_token=t");
  EXPECT_EQ(find_credentials({}, environment_), (credentials{"d", "s=", "t"}));

  variables_["AWS_ROLE_ARN"] = "arn:w";
  variables_["AWS_WEB_IDENTITY_TOKEN_FILE"] = write("token", "a+b");
  EXPECT_EQ(find(), "web3");
  EXPECT_EQ(last_request().body,
            "Action=AssumeRoleWithWebIdentity&RoleArn=arn%3Aw&RoleSessionName=moldau&Version=2011-06-15&"
            "WebIdentityToken=a%2Bb");
  write("token", "rotated");
  EXPECT_EQ(find(), "web4");
  EXPECT_THAT(last_request().body, HasSubstr("WebIdentityToken=rotated"));

  variables_["AWS_ACCESS_KEY_ID"] = "e";
  variables_["AWS_SECRET_ACCESS_KEY"] = "s";
  EXPECT_EQ(find(), "e");
  EXPECT_EQ(find({.profile = "b"}), "b");
  EXPECT_EQ(find({.configured = {"k", "s", ""}}), "k");
  EXPECT_EQ(find({.provider = credential_provider::instance}), "instance5");
}

TEST_F(S3Roles, ABrokenSourceDoesNotLeadToAnotherIdentity) {
  variables_["AWS_PROFILE"] = "missing";
  EXPECT_THAT(find(), HasSubstr("'missing' doesn't exist"));
  variables_["AWS_ROLE_ARN"] = "arn:w";
  variables_["AWS_WEB_IDENTITY_TOKEN_FILE"] = folder_.path() / "missing";
  EXPECT_THAT(find(), HasSubstr("can't be read"));
  variables_["AWS_PROFILE"] = variables_["AWS_WEB_IDENTITY_TOKEN_FILE"] = "";
  variables_["AWS_EC2_METADATA_DISABLED"] = "TRUE";
  EXPECT_THAT(find(), HasSubstr("There are no AWS credentials"));
  EXPECT_EQ(issued_, 0);
}

TEST_F(S3Roles, ProfilesAssumeChainsOfRoles) {
  write("config",
        "[profile a]\nrole_arn=arn:a\nsource_profile=b\nexternal_id=x\nduration_seconds=900\n"
        "[profile b]\nrole_arn=arn:b\ncredential_source=Ec2InstanceMetadata\n"
        "[profile c]\nrole_arn=arn:c\nsource_profile=d\n[profile d]\nrole_arn=arn:d\nsource_profile=c\n"
        "[profile e]\nrole_arn=arn:e\n[profile f]\nsso_session=s\n");
  EXPECT_EQ(find({.profile = "a"}), "role3");
  EXPECT_THAT(last_request().body, HasSubstr("DurationSeconds=900&ExternalId=x&RoleArn=arn%3Aa"));
  EXPECT_THAT(last_request().headers, HasSubstr("Credential=role2/20991231/us-east-1/sts/aws4_request"));
  EXPECT_THAT(find({.profile = "c"}), HasSubstr("cycle"));
  EXPECT_THAT(find({.profile = "e"}), HasSubstr("needs one of source_profile"));
  EXPECT_THAT(find({.profile = "f"}), HasSubstr("sso_session"));
}

TEST_F(S3Roles, ConfluentsAndAivensSettingsAssumeARole) {
  EXPECT_EQ(find(with_role().access), "role1");
  EXPECT_EQ(last_request().body,
            "Action=AssumeRole&DurationSeconds=3600&ExternalId=e&RoleArn=arn%3Ar&RoleSessionName=n&Version=2011-06-15");
  EXPECT_THAT(last_request().headers, HasSubstr("Credential=key/20991231/eu-west-3/sts/"));
  const sink_options aiven = options_of<aiven_sink_keys>({{"aws.s3.bucket.name", "bucket"},
                                                          {"aws.sts.role.arn", "arn:a"},
                                                          {"aws.sts.role.session.duration", "1000"},
                                                          {"aws.sts.config.endpoint", server_.url()}});
  EXPECT_EQ(find(aiven.connection.access), "role2");
  EXPECT_THAT(last_request().body, HasSubstr("DurationSeconds=1000&RoleArn=arn%3Aa"));
}

TEST_F(S3Roles, OnlyTransientErrorsOfStsAreRetried) {
  const auto is_retried = [&](int status, const std::string& code) {
    fail_with({{status, "<ErrorResponse><Error><Code>" + code + "</Code></Error></ErrorResponse>"}});
    return find_credentials(with_role().access, environment_).error().retriable();
  };
  EXPECT_TRUE(is_retried(400, "Throttling"));
  EXPECT_TRUE(is_retried(503, ""));
  EXPECT_TRUE(is_retried(200, ""));
  EXPECT_FALSE(is_retried(403, "AccessDenied"));
}

TEST_F(S3Roles, CredentialsAreRefreshedBeforeTheyExpireAndOutliveAnOutage) {
  credential_cache cache({}, environment_);
  const auto key_at = [&](std::time_t seconds_left) {
    now_s_ = mock_expiry_s - seconds_left;
    return cache.get().value_or(credentials{"none", "", ""}).access_key;
  };
  EXPECT_EQ(key_at(3600), "instance1");
  EXPECT_EQ(key_at(301), "instance1");
  EXPECT_EQ(key_at(300), "instance2");
  EXPECT_EQ(key_at(299), "instance2");
  fail_with({{500}});
  EXPECT_EQ(key_at(5), "instance2");
  EXPECT_EQ(key_at(4), "instance2");
  EXPECT_THAT(warnings_, ::testing::ElementsAre(HasSubstr("status 500")));
  EXPECT_EQ(key_at(0), "none");
  fail_with({});
  EXPECT_EQ(key_at(0), "instance3");
}

TEST_F(S3Roles, TheClientReplacesExpiredCredentialsButGivesUpWithoutAPermission) {
  const connect::test_worker worker;
  const connect::worker_context context(worker.host());
  s3_client client(with_role(), &context);
  accept_only("role3", "ExpiredToken");
  EXPECT_TRUE(client.list("", "", 1));
  EXPECT_TRUE(last_request().has("x-amz-security-token: t"));
  accept_only("", "AccessDenied");
  EXPECT_FALSE(client.list("", "", 1).error().retriable());
  EXPECT_EQ(issued_, 4);
}

}  // namespace
}  // namespace moldau::connectors::s3::testing
