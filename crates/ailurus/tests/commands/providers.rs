//! Config providers with real files and variables, in the broker and in the commands.

use std::fs;

use super::secured::Home;
use super::{text, words};
use crate::support::{BINARY, Broker};

const PACKAGE: &str = "org.apache.kafka.common.config.provider";

/// Runs the program in `home`, and returns its exit code and both outputs.
fn run(home: &Home, line: &str, variables: &[(&str, &str)]) -> (Option<i32>, String) {
    let output = home.command(BINARY).args(words(line)).envs(variables.iter().copied()).output().unwrap();
    (output.status.code(), format!("{}{}", text(&output.stdout), text(&output.stderr)))
}

/// Returns a home with the folder `secrets`.
fn home_with_secrets(name: &str) -> Home {
    let home = Home::new(name);
    fs::create_dir(home.dir.join("secrets")).unwrap();
    fs::write(home.dir.join("secrets/password"), "XYZZY-password\n").unwrap();
    fs::write(home.dir.join("secrets/all.properties"), "issuer=XYZZY-issuer\n").unwrap();
    home
}

#[test]
fn a_client_logs_in_with_the_password_that_the_broker_has_read() {
    let home = home_with_secrets("providers-login");
    let (dir, log) = (home.dir.display(), home.dir.join("broker.log"));
    let declared = format!(
        "config.providers=file,dir\nconfig.providers.file.class={PACKAGE}.FileConfigProvider\n\
         config.providers.dir.class={PACKAGE}.DirectoryConfigProvider\n"
    );
    let (module, password) =
        ("org.apache.kafka.common.security.plain.PlainLoginModule", format!("${{dir:{dir}/secrets:password}}"));
    let server = format!(
        "{declared}listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT\nsasl.enabled.mechanisms=PLAIN\n\
         listener.name.plaintext.plain.sasl.jaas.config={module} required user_ann=\"{password}\";\n\
         sasl.oauthbearer.expected.issuer=${{file:{dir}/secrets/all.properties:issuer}}\n"
    );
    fs::write(home.dir.join("server.properties"), server).unwrap();
    let broker =
        Broker::with_log("debug", &log, &home.dir.join("data"), &[&format!("--config={dir}/server.properties")]);
    let client = format!(
        "{declared}bootstrap.servers={}\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n\
         sasl.jaas.config={module} required username=\"ann\" password=\"{password}\";\n",
        broker.address()
    );
    fs::write(home.dir.join("client.properties"), client).unwrap();
    let command = |line: &str| {
        let (code, said) = run(&home, &format!("{line} --command-config client.properties"), &[]);
        assert_eq!(code, Some(0), "{line}: {said}");
        said
    };
    command(&format!("topic create t -c preferred.leader.racks={password}"));
    assert!(command("topic describe t").contains(&password), "a request makes the broker read nothing");
    command("bundle -o case.tar.gz --log broker.log");
    let bundle = home.command("tar").args(["-xzOf", "case.tar.gz"]).output().unwrap().stdout;
    assert!(text(&bundle).contains("sasl.oauthbearer.expected.issuer"));
    assert!(!text(&bundle).contains("XYZZY") && !fs::read_to_string(log).unwrap().contains("XYZZY"));
}

#[test]
fn a_provider_of_one_source_serves_all_others() {
    let home = home_with_secrets("providers-sources");
    let class = format!("{PACKAGE}.EnvVarConfigProvider");
    let references = "num.partitions = \"${env:COUNT}\"\n";
    fs::write(home.dir.join("plain.toml"), references).unwrap();
    let declared =
        format!("{references}\"config.providers\" = [\"env\"]\n\"config.providers.env.class\" = \"{class}\"");
    fs::write(home.dir.join("declared.toml"), declared).unwrap();
    let flags = format!("plain.toml --set config.providers=env --set config.providers.env.class={class}");
    for (rest, prefix) in [
        ("declared.toml", "OTHER"),
        (&flags, "OTHER"),
        ("plain.toml", "AILURUS"),
        ("plain.toml", "KAFKA"),
        ("plain.toml", "KAFKA_CFG"),
    ] {
        let (list, of_class) = (format!("{prefix}_CONFIG_PROVIDERS"), format!("{prefix}_CONFIG_PROVIDERS_ENV_CLASS"));
        let variables = [
            (&*list, "env"),
            (&*of_class, &*class),
            ("COUNT", "7531"),
            ("KAFKA_MAX_CONNECTIONS", "${env:COUNT}"),
            ("AILURUS_MAX_USERS", "${env:COUNT}"),
        ];
        let line = format!("config check {rest} --set max.acls=${{env:COUNT}} --shards 1");
        let (code, said) = run(&home, &line, &variables);
        assert!(code == Some(0) && said.matches("[hidden]").count() == 4 && !said.contains("7531"), "{line}: {said}");
    }
    let (code, said) = run(&home, "config check declared.toml", &[]);
    assert!(code == Some(64) && said.contains("declared.toml:1: num.partitions: ${env:COUNT} has no value"), "{said}");
    let line = "config check declared.toml --shards 1 --kafka-addr SSL://127.0.0.1:0 \
                -s ssl.keystore.type=PEM -s ssl.keystore.location=${env:KEY}";
    let (code, said) = run(&home, line, &[("COUNT", "1"), ("KEY", "XYZZY")]);
    assert!(code == Some(64) && said.contains("[hidden]") && !said.contains("XYZZY"), "{said}");
}

#[test]
fn a_provider_reads_only_small_files_in_its_allowed_paths() {
    let home = home_with_secrets("providers-paths");
    fs::write(home.dir.join("other.properties"), "issuer=XYZZY").unwrap();
    fs::write(home.dir.join("secrets/large"), vec![b'#'; (1 << 20) + 1]).unwrap();
    std::os::unix::fs::symlink("../other.properties", home.dir.join("secrets/link")).unwrap();
    let (class, allowed) = (format!("{PACKAGE}.FileConfigProvider"), format!("{}/secrets", home.dir.display()));
    let variables = [
        ("KAFKA_CONFIG_PROVIDERS", "file"),
        ("KAFKA_CONFIG_PROVIDERS_FILE_CLASS", &class),
        ("KAFKA_CONFIG_PROVIDERS_FILE_PARAM_ALLOWED_PATHS", &allowed),
    ];
    for (path, part) in [
        ("secrets/all.properties", "the settings are valid"),
        ("secrets/../other.properties", "outside"),
        ("secrets/link", "outside"),
        ("secrets/large", "more than 1048576 bytes"),
        ("secrets/missing", "cannot read secrets/missing"),
    ] {
        let line = format!("config check --shards 1 -s broker.rack=${{file:{path}:issuer}}");
        let (_, said) = run(&home, &line, &variables);
        assert!(said.contains(part), "{path}: {said}");
    }
}

#[test]
fn doctor_tests_a_store_that_a_variable_names() {
    let home = Home::new("providers-doctor");
    let broker = Broker::start(&home.dir.join("data"), &[]);
    let line = format!(
        "doctor --no-disk --advertise-kafka-addr {} --set config.providers=env \
         --set config.providers.env.class={PACKAGE}.EnvVarConfigProvider --set remote.storage.url=${{env:STORE}}",
        broker.address()
    );
    let (_, said) = run(&home, &line, &[("STORE", &format!("file://{}/XYZZY", home.dir.display()))]);
    assert!(said.contains("[hidden]") && !said.contains("XYZZY") && home.dir.join("XYZZY").exists(), "{said}");
}
