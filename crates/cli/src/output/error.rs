//! The failure of a command: an error message, a hint and an exit code.

use std::fmt;
use std::process::ExitCode;

use ailurus_base::text::escaped;
use ailurus_client::ClientError;
use ailurus_registry_client::RegistryFailure;
use ailurus_wire::ErrorCode;

/// What every command says if most of the brokers are missing.
pub(crate) const NO_MAJORITY: &str = "no majority; see `ailurus cluster health`";

/// The address at which a developer's first broker would be.
const DEFAULT_BOOTSTRAP: &str = "127.0.0.1:9092";

/// The reason why a command failed. Shown as one or two lines on standard error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CommandError {
    class: Class,
    sentence: String,
    hint: Option<String>,
    missing: Option<Missing>,
    code: Option<ErrorCode>,
}

/// A name that the broker does not know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Missing {
    Topic(String),
    Group(String),
}

/// Classes of failure, each with its own exit code for scripts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Class {
    /// 1: the broker refused, or part of the work failed.
    Refused,
    /// 2: the command line or the input is wrong. clap uses 2 as well.
    Usage,
    /// 3: no broker could be reached, or not the brokers that the command needs.
    Unreachable,
    /// 4: it took longer than `--timeout`.
    Timeout,
    /// 5: an operation on a local file or stream failed.
    Local,
    /// 6: a dry run of `apply` has found that the cluster differs from the files.
    Drift,
}

impl CommandError {
    /// Creates a failure of this class. As in any Rust error, the sentence starts with a lower-case
    /// letter and has no full stop.
    pub(crate) fn new(class: Class, sentence: impl fmt::Display) -> Self {
        CommandError { class, sentence: sentence.to_string(), hint: None, missing: None, code: None }
    }

    pub(crate) fn refused(sentence: impl fmt::Display) -> Self {
        CommandError::new(Class::Refused, sentence)
    }

    pub(crate) fn usage(sentence: impl fmt::Display) -> Self {
        CommandError::new(Class::Usage, sentence)
    }

    pub(crate) fn local(sentence: impl fmt::Display) -> Self {
        CommandError::new(Class::Local, sentence)
    }

    /// Creates a failure without a message, because the report on standard output has already
    /// explained it. Only the exit code remains.
    pub(crate) fn reported() -> Self {
        CommandError::refused("")
    }

    /// Returns whether there is no message to print.
    pub(crate) fn is_silent(&self) -> bool {
        self.sentence.is_empty()
    }

    /// Returns whether the message says that the cluster has no majority.
    pub(crate) fn names_lost_majority(&self) -> bool {
        self.sentence == NO_MAJORITY
    }

    /// Adds advice on what the user can do.
    pub(crate) fn hint(mut self, hint: impl fmt::Display) -> Self {
        self.hint = Some(hint.to_string());
        self
    }

    /// Removes `values` from the message.
    pub(crate) fn without(self, values: &[String]) -> Self {
        let values = values.iter().map(String::as_str);
        CommandError { sentence: ailurus_settings::files::providers::conceal(&self.sentence, values), ..self }
    }

    /// Returns the message without its hint.
    pub(crate) fn sentence(&self) -> &str {
        &self.sentence
    }

    /// Returns the topic or group whose absence caused the failure, if any.
    pub(crate) fn missing(&self) -> Option<&Missing> {
        self.missing.as_ref()
    }

    /// Suggests a similar name for the missing one.
    pub(crate) fn did_you_mean(self, near: &str) -> Self {
        CommandError {
            sentence: format!("{}; did you mean `{near}`?", self.sentence),
            hint: None,
            missing: None,
            ..self
        }
    }

    /// Puts a text in front of the message.
    pub(crate) fn prefixed(self, text: &str) -> Self {
        CommandError { sentence: format!("{text}{}", self.sentence), missing: None, ..self }
    }

    /// Replaces the message by one that fits the command better.
    pub(crate) fn reworded(self, sentence: String) -> Self {
        CommandError { sentence, hint: None, missing: None, ..self }
    }

    /// Returns Kafka's name of the error for scripts, if a broker answered with one.
    pub(crate) fn code(&self) -> Option<&'static str> {
        self.code.map(ErrorCode::name)
    }

    pub(crate) fn exit_code(&self) -> ExitCode {
        ExitCode::from(match self.class {
            Class::Refused => 1,
            Class::Usage => 2,
            Class::Unreachable => 3,
            Class::Timeout => 4,
            Class::Local => 5,
            Class::Drift => 6,
        })
    }
}

impl fmt::Display for CommandError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "error: {}", escaped(&self.sentence))?;
        match &self.hint {
            Some(hint) => write!(f, "\n hint: {}", escaped(hint)),
            None => Ok(()),
        }
    }
}

impl From<ClientError> for CommandError {
    fn from(error: ClientError) -> Self {
        let class = match &error {
            ClientError::NoMajority(why) => return CommandError::new(Class::Unreachable, NO_MAJORITY).hint(why),
            ClientError::NoLeader { .. } => Class::Unreachable,
            ClientError::Unreachable { .. } | ClientError::Lost { .. } => Class::Unreachable,
            ClientError::Timeout { .. } => Class::Timeout,
            ClientError::Address(_) => Class::Usage,
            _ => Class::Refused,
        };
        let (missing, code) = (missing(&error), error.code());
        let sentence = match &missing {
            Some(Missing::Topic(name)) => format!("topic `{name}` does not exist"),
            Some(Missing::Group(name)) => format!("group `{name}` does not exist"),
            None => sentence(&error),
        };
        CommandError { class, sentence, hint: hint(&error).map(str::to_owned), missing, code }
    }
}

impl From<RegistryFailure> for CommandError {
    fn from(failure: RegistryFailure) -> Self {
        let fault = CommandError::refused(&failure);
        match failure {
            // Brokers close the connection if they do not know a request.
            RegistryFailure::Client(error @ ClientError::Lost { .. }) => CommandError::from(error)
                .hint("Kafka and older releases of Ailurus have no schema registry; --registry names another one"),
            RegistryFailure::Client(error) => error.into(),
            RegistryFailure::Unreachable(_) => CommandError { class: Class::Unreachable, ..fault },
            RegistryFailure::Refused { code: 40401, .. } => fault.hint("`ailurus schema list` shows all subjects"),
            RegistryFailure::Refused { code: 40402, .. } => fault.hint("`ailurus schema versions` shows all versions"),
            RegistryFailure::Refused { .. } | RegistryFailure::Malformed(_) | RegistryFailure::Unusable(_) => fault,
        }
    }
}

/// Returns the error as a sentence. If the broker sent its own explanation, the name of the error
/// code is left out.
fn sentence(error: &ClientError) -> String {
    match error {
        ClientError::Refused { what, code, message } if message != code.message() => {
            format!("{what}: {}", message.strip_suffix('.').unwrap_or(message))
        }
        error => error.to_string(),
    }
}

fn missing(error: &ClientError) -> Option<Missing> {
    match error {
        // After a timeout, the last attempt may name the missing topic or group.
        ClientError::Timeout { last: Some(last), .. } => missing(last),
        error => match (error.missing_topic(), error.missing_group()) {
            (Some(topic), _) => Some(Missing::Topic(topic.to_owned())),
            (None, group) => group.map(|group| Missing::Group(group.to_owned())),
        },
    }
}

fn login_hint(why: &str) -> &'static str {
    if why.contains("Kerberos") || why.contains("ticket") {
        "KRB5_CONFIG names krb5.conf, KRB5CCNAME the cache of kinit, and --command-config a keytab and the service"
    } else {
        "--sasl-mechanism, --sasl-user and AILURUS_SASL_PASSWORD, or --command-config, say how to authenticate"
    }
}

fn hint(error: &ClientError) -> Option<&'static str> {
    Some(match error {
        ClientError::Unreachable { last, .. } if last.contains("closed") || last.contains("reset") => {
            "the client and the listener must agree on TLS (--tls); the broker's log says why it closed the connection"
        }
        ClientError::Tls { .. } => {
            "--tls turns TLS on, --tls-ca names the broker's authority, and --tls-cert identifies the client"
        }
        ClientError::Authentication { why, .. } => login_hint(why),
        ClientError::Unreachable { addresses, .. } if addresses == DEFAULT_BOOTSTRAP => {
            "start a broker with `ailurus start --mode dev`, or specify another address with --bootstrap; \
             a broker that waits for its seeds or for a majority accepts no clients yet, and its log says so"
        }
        ClientError::Unreachable { last, .. } if last.contains("handshake") => {
            "the process at this address is stopped or overloaded, or no broker; --bootstrap takes several addresses"
        }
        ClientError::Unreachable { .. } => {
            "a broker accepts no clients while it waits for its seeds or for a majority, and its log says so; \
             if none runs, see `ailurus start --help`, or specify another address with --bootstrap"
        }
        ClientError::NoLeader { .. } => "see `ailurus cluster health`",
        ClientError::Timeout { last: Some(last), .. } => return hint(last),
        ClientError::Timeout { .. } => "--timeout sets a longer limit",
        ClientError::Unsupported { .. } => "`ailurus cluster versions` shows which requests the broker supports",
        ClientError::Address(_) => "--bootstrap takes HOST:PORT",
        _ => match error.code()? {
            ErrorCode::TransactionalIdNotFound => "`ailurus transaction list` shows all transactional ids",
            ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId => match error.missing_topic() {
                Some(_) => "`ailurus topic list` shows all topics",
                None => "`ailurus topic describe` shows the partitions of a topic",
            },
            ErrorCode::RequestTimedOut => "there may be no majority; see `ailurus cluster health`",
            ErrorCode::ListenerNotFound => "the partition's leader lacks the listener that this client uses",
            ErrorCode::BrokerNotAvailable => "`ailurus cluster info` shows the brokers with their ids",
            ErrorCode::InvalidReplicationFactor => {
                "a partition cannot have more replicas than there are brokers; a new topic gets the broker's \
                 default.replication.factor, unless `ailurus topic create --replicas N` creates it"
            }
            ErrorCode::InvalidTopicException => {
                "a topic name has 1 to 249 characters: letters, digits, `.`, `_` and `-`"
            }
            ErrorCode::SecurityDisabled => "ACLs and roles need the setting authorizer.class.name on the brokers",
            ErrorCode::TopicAuthorizationFailed
            | ErrorCode::GroupAuthorizationFailed
            | ErrorCode::ClusterAuthorizationFailed
            | ErrorCode::TransactionalIdAuthorizationFailed => {
                "the broker's log names the missing right; an administrator gives it with `ailurus acl add`"
            }
            ErrorCode::NonEmptyGroup => "stop its members first; `ailurus group describe --members` shows them",
            ErrorCode::GroupIdNotFound => "`ailurus group list` shows all groups",
            ErrorCode::GroupSubscribedToTopic => "a member of the group still reads this topic; stop it first",
            ErrorCode::OffsetOutOfRange => "`ailurus topic describe` shows the first and the last offset",
            ErrorCode::CorruptMessage => {
                "`ailurus topic skip-damage` shows and removes the damaged records; -o starts at a later offset; \
                 the broker's log names a damaged object of a tiered topic"
            }
            ErrorCode::MessageTooLarge => {
                "the limit is the topic's max.message.bytes; `ailurus topic alter` changes it"
            }
            ErrorCode::NotEnoughReplicas => {
                "the topic's min.insync.replicas is larger than the number of replicas in sync"
            }
            ErrorCode::InvalidConfig => "`ailurus config reference` explains every setting",
            ErrorCode::KafkaStorageError => {
                "the broker's log describes the problem with its disk or object store; `ailurus doctor` tests both"
            }
            _ => return None,
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_come_with_a_hint() {
        let fault = CommandError::from(ClientError::refused("topic x", ErrorCode::UnknownTopicOrPartition, None));
        let expected = "error: topic `x` does not exist\n hint: `ailurus topic list` shows all topics";
        assert_eq!(fault.to_string(), expected);
        assert_eq!((fault.class, fault.code()), (Class::Refused, Some("UNKNOWN_TOPIC_OR_PARTITION")));
        assert_eq!(fault.did_you_mean("xy").to_string(), "error: topic `x` does not exist; did you mean `xy`?");
        let last = "connection refused".to_owned();
        let fault = CommandError::from(ClientError::Unreachable { addresses: "localhost:1".into(), last });
        assert_eq!(fault.class, Class::Unreachable);
        assert!(fault.to_string().contains("ailurus start"), "{fault}");
        assert!(fault.to_string().contains("waits for its seeds") && !fault.to_string().contains("dev"), "{fault}");
    }

    #[test]
    fn shows_a_sentence_and_a_hint() {
        let fault =
            CommandError::refused("topic \"a b\" has an illegal name").hint("use letters, digits, '.', '_' and '-'");
        assert_eq!(
            fault.to_string(),
            "error: topic \"a b\" has an illegal name\n hint: use letters, digits, '.', '_' and '-'"
        );
    }
}
