//! Reads the environment of Kafka's container images: those of Apache, Confluent and Bitnami.
//!
//! This runs after the file, `AILURUS_*` and the flags were applied, because the meaning of some
//! variables depends on the listeners. The values still rank by their layer.
//!
//! The prefix `KAFKA_` is shared with clients and tools. So a variable that names no setting of a
//! broker is skipped, but one that asks for protection is applied or stops the start.
//!
//! - `values`: access to the variables and their files.
//! - `variables`: what a variable's name means; `precedence`: which of several variables wins.
//! - `options`: the system properties in the options for the JVM.
//! - `tls`, `users`: the images' own variables for certificates and for users.
//! - `java_tls`: the options of Java's TLS; `kerberos`: those of Kerberos.
//! - `quorum`: turns the controller quorum into seeds.

mod java_tls;
mod kerberos;
mod options;
mod precedence;
mod quorum;
mod tls;
mod users;
mod values;
mod variables;

use self::precedence::Variable;
use self::values::{KafkaEnvironment, NamedValues, check_text};
use self::variables::Meaning;
use super::environment::ReadFile;
use super::pair::SettingSyntax;
use super::providers::ProviderDeclarations;
use crate::files::properties;
use crate::resources::broker::chain;
use crate::resources::overrides::row_of;
use crate::schema::setting::Setting;
use crate::{BrokerSettings, Endpoint, Layer, StartupError, registry};

impl ProviderDeclarations {
    /// Adds the declarations in the variables of Kafka's images.
    pub fn add_kafka_environment(&mut self, variables: &[(String, String)]) {
        for prefix in ["KAFKA_", "KAFKA_CFG_"] {
            for (variable, value) in variables.iter().filter(|(_, value)| !value.trim().is_empty()) {
                if let (Some(rest), Ok(value)) = (variable.strip_prefix(prefix), properties::unescape(value)) {
                    self.add(&variables::setting_name(rest), &value);
                }
            }
        }
    }
}

impl BrokerSettings {
    /// Applies the variables of Kafka's images. Call it after all other sources. In a value that is
    /// not UTF-8, U+FFFD stands for the wrong bytes.
    ///
    /// # Errors
    /// All variables whose setting does not accept the value, and all that are unsafe to ignore.
    pub fn load_kafka_environment(
        &mut self,
        variables: &[(String, String)],
        read: ReadFile<'_>,
    ) -> Result<(), StartupError> {
        let variables = variables.iter().map(|(variable, value)| (&variable[..], &value[..])).collect();
        let environment = KafkaEnvironment { variables, read };
        let named = self.apply_named(&environment)?;
        self.adopt_cluster_id(&environment)?;
        self.derive_listeners()?;
        self.adopt_certificates(&environment)?;
        self.adopt_java_tls(&environment, &named)?;
        self.adopt_users(&environment)?;
        self.adopt_kerberos(&environment)?;
        self.adopt_quorum(&named)
    }

    /// Applies the variables that name a setting. Returns those that other steps read.
    fn apply_named<'a>(&mut self, environment: &KafkaEnvironment<'a>) -> Result<NamedValues<'a>, StartupError> {
        let (mut of_java, mut unknown, mut errors) = (Vec::new(), Vec::new(), Vec::new());
        let mut named = NamedValues::new();
        for Variable { name: variable, value, meaning } in precedence::effective(environment)? {
            match meaning {
                Meaning::Other => {}
                // In Bitnami's image, this is the folder for the messages of the program.
                Meaning::Setting(_) if variable == "KAFKA_LOG_DIR" && environment.is_for_bitnami() => {}
                Meaning::Java => of_java.push(variable),
                Meaning::Unknown => unknown.push(variable),
                Meaning::Command => errors.push(StartupError::unsupported(
                    variable,
                    "Ailurus runs no shell commands; set the variable without _COMMAND",
                )),
                Meaning::Setting(name) if quorum::READS.contains(&&name[..]) || java_tls::reads(&name) => {
                    let value = self.resolve(&name, &value).map_err(|error| error.at(variable))?.unwrap_or(value);
                    named.extend((!value.trim().is_empty()).then_some((name, (variable, value.trim().to_owned()))));
                }
                Meaning::Setting(name) => errors.extend(self.apply_variable(variable, &name, &value).err()),
            }
        }
        let remarks = [
            (of_java, "Ailurus does not run on a JVM, so these variables are ignored"),
            (unknown, "these variables name no setting of Ailurus, and are ignored"),
        ];
        for (variables, remark) in remarks.into_iter().filter(|(variables, _)| !variables.is_empty()) {
            self.remarks.push(format!("{remark}: {}", variables.join(", ").escape_default()));
        }
        StartupError::all(errors).map(|()| named)
    }

    fn apply_variable(&mut self, variable: &str, name: &str, value: &str) -> Result<(), StartupError> {
        // The images write the value to a file of properties, from which Kafka reads it.
        let (row, value) = (row_of(name), properties::unescape(value).map_err(|error| error.at(variable))?);
        let is_unset = value.trim().is_empty() && row.is_none_or(|row| row.check_human("").is_err());
        let is_overruled = row.is_some_and(|row| self.has_other_name_above(row));
        if is_unset || is_overruled {
            return Ok(());
        }
        check_text(variable, &value)?;
        match self.apply(SettingSyntax::KafkaEnvironment, name, &value, variable) {
            // The value would have no effect, and the user may have replaced it for that reason.
            Err(_) if self.is_set_above(name) => Ok(()),
            applied => applied.map_err(|error| error.at(variable.escape_default().to_string())),
        }
    }

    /// Returns whether `AILURUS_*` or a flag sets a synonym of `row`, such as `log.retention.hours`
    /// for `log.retention.ms`. Among synonyms the name decides and not the layer.
    fn has_other_name_above(&self, row: &'static Setting) -> bool {
        let groups = registry::broker_settings().map(chain);
        let mut names = groups.filter(|group| group.iter().any(|(it, _)| it.name == row.name)).flatten();
        names.any(|(other, _)| other.name != row.name && self.is_set_above(other.name))
    }

    fn is_set_above(&self, name: &str) -> bool {
        [Layer::Environment, Layer::Flags].into_iter().any(|layer| self.layer(layer).contains_key(name))
    }

    /// Sets a setting that follows from the variable `place`, unless it is set already.
    fn derive(&mut self, name: &str, value: &str, place: &str) -> Result<(), StartupError> {
        if self.is_written(name) {
            return Ok(());
        }
        self.set_from(Layer::KafkaEnvironment, name, value, place).map_err(|error| error.at(place))
    }

    fn adopt_cluster_id(&mut self, environment: &KafkaEnvironment<'_>) -> Result<(), StartupError> {
        for variable in ["CLUSTER_ID", "KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"] {
            match environment.get_or_read(variable)? {
                Some(id) if ailurus_model::is_cluster_id(&id) => self.derive("cluster.id", &id, variable)?,
                // Other programs use the name CLUSTER_ID, too.
                Some(_) => {
                    self.remarks.push(format!("{variable} is ignored, because it is not 22 letters, digits, - or _"));
                }
                None => {}
            }
        }
        Ok(())
    }

    /// Without `KAFKA_LISTENERS`, the images listen on the advertised ports of all addresses.
    fn derive_listeners(&mut self) -> Result<(), StartupError> {
        let Some(place) = self.place(Layer::KafkaEnvironment, "advertised.listeners").map(str::to_owned) else {
            return Ok(());
        };
        let everywhere = |endpoint: Endpoint| Endpoint { host: String::new(), ..endpoint }.to_string();
        let listeners: Vec<String> = self.config().advertised_listeners.into_iter().map(everywhere).collect();
        if listeners.is_empty() { Ok(()) } else { self.derive("listeners", &listeners.join(","), &place) }
    }
}
