//! The answers of the three gates, side by side.

use ailurus_security::Principal;
use hyper::header::{HeaderName, HeaderValue};

use super::*;

/// Each line has a situation, and the answers of admin, the console, and the registry or the proxy.
///
/// A situation lists its differences from this one: a request without headers from `127.0.0.1` to a
/// listener on `127.0.0.1`, `anonymous=loopback`, a Kafka listener that is open at all addresses,
/// and `kafka.example` in `console.allowed.hosts`. `at` is the address that the client has reached.
const ANSWERS: &str = "
    host=localhost:9644                                | anonymous    anonymous     anonymous
    from=::1                                           | anonymous    anonymous     anonymous
    from=::ffff:127.0.0.2                              | anonymous    anonymous     anonymous
    from=10.0.0.9                                      | Remote       Remote        anonymous
    from=::ffff:10.0.0.9                               | Remote       Remote        anonymous
    from=10.0.0.9 anonymous=all host=10.0.0.2:9644     | anonymous    anonymous     anonymous
    anonymous=none                                     | AnonymousOff AnonymousOff  anonymous
    anonymous=misspelled                               | AnonymousOff AnonymousOff  anonymous
    x-forwarded-for=10.0.0.9                           | anonymous    Remote        anonymous
    forwarded=for=10.0.0.9                             | anonymous    Remote        anonymous
    x-real-ip=10.0.0.9                                 | anonymous    Remote        anonymous
    x-real-ip=10.0.0.9 anonymous=all                   | anonymous    anonymous     anonymous

    open=nowhere                                       | anonymous    ClusterClosed ClusterClosed
    open=nowhere anonymous=all from=10.0.0.9           | anonymous    ClusterClosed ClusterClosed
    open=nowhere anonymous=none host=evil.example      | AnonymousOff ClusterClosed ClusterClosed
    open=127.0.0.1 at=10.0.0.1                         | anonymous    anonymous     ClusterClosed
    open=10.0.0.2 at=10.0.0.1                          | anonymous    anonymous     ClusterClosed
    open=10.0.0.1 at=::ffff:10.0.0.1                   | anonymous    anonymous     anonymous
    open=10.0.0.2 at=::1                               | anonymous    anonymous     anonymous
    open=:: at=10.0.0.1                                | anonymous    anonymous     anonymous

    host=evil.example:1                                | ForeignHost  ForeignHost   ForeignHost
    host=evil.example anonymous=all                    | anonymous    ForeignHost   ForeignHost
    host=Kafka.Example:9644                            | ForeignHost  anonymous     ForeignHost
    host=Kafka.Example anonymous=all from=10.0.0.9     | anonymous    anonymous     ForeignHost
    host=é                                             | anonymous    anonymous     ForeignHost
    host=é.example                                     | ForeignHost  anonymous     ForeignHost
    host=a.b bound=:: user-agent=curl/8                | ForeignHost  ForeignHost   anonymous
    host=a.b bound=:: origin=http://a.b                | ForeignHost  ForeignHost   ForeignHost
    host=a.b bound=:: at=::ffff:127.0.0.1 user-agent=Mozilla/5.0 | ForeignHost ForeignHost ForeignHost
    host=a.b bound=:: at=10.0.0.1 user-agent=Mozilla/5.0         | ForeignHost ForeignHost anonymous

    host=b:1 origin=http://b:1                         | anonymous    anonymous     anonymous
    host=b:1 origin=http://b:2                         | anonymous    OtherSite     OtherSite
    host=b:1 origin=null                               | anonymous    OtherSite     OtherSite
    host=b:1 origin=https://p.example sec-fetch-site=same-origin | anonymous anonymous anonymous
    host=b:1 origin=http://b:2 sec-fetch-site=same-site          | anonymous OtherSite OtherSite
    sec-fetch-site=none                                | anonymous    anonymous     anonymous
    sec-fetch-site=cross-site                          | anonymous    OtherSite     OtherSite
    sec-fetch-site=cross-site authorization=Bearer+t   | token        OtherSite     OtherSite
    sec-fetch-site=cross-site authorization=Session+t  | unusable     OtherSite     OtherSite

    host=b:1 origin=http://p:2 x-requested-with=ailurus-console           | anonymous anonymous   anonymous
    host=b:1 origin=http://p:2 x-requested-with=com.example.webview       | anonymous OtherSite   OtherSite
    host=b:1 origin=null x-requested-with=ailurus-console                 | anonymous OtherSite   OtherSite
    sec-fetch-site=cross-site x-requested-with=ailurus-console            | anonymous OtherSite   OtherSite
    host=b:1 origin=http://a.b x-requested-with=ailurus-console           | anonymous ForeignPage ForeignPage
    host=b:1 origin=http://kafka.example x-requested-with=ailurus-console | anonymous anonymous   ForeignPage
    host=b:1 origin=http://a.b x-requested-with=ailurus-console authorization=Bearer+t | token token token
    host=b:1 origin=http://p:2 x-forwarded-host=p x-forwarded-port=2      | anonymous anonymous   anonymous
    host=b:1 origin=http://p:3 x-forwarded-host=p:2                       | anonymous OtherSite   OtherSite
    host=b:1 origin=http://a.b x-forwarded-host=a.b                       | anonymous ForeignPage ForeignPage
    host=b:1 x-forwarded-host=a.b user-agent=Mozilla/5.0                  | anonymous anonymous   anonymous
    host=b:1 x-forwarded-host=a.b                                         | anonymous anonymous   anonymous
    host=a.b x-forwarded-host=localhost                                   | ForeignHost ForeignHost ForeignHost
    host=a.b url=https://a.b/events                                       | ForeignHost ForeignHost anonymous
    host=b:1 origin=http://a.b url=http://a.b:80/events                   | anonymous OtherSite   anonymous
    host=b:1 origin=http://a.b:2 url=http://a.b                           | anonymous OtherSite   OtherSite

    authorization=Basic+YTpi                           | password     password      password
    authorization=Basic+YTpi passwords=false           | password     Password      Password
    authorization=Bearer+t passwords=false             | token        token         token
    authorization=Bearer+t open=nowhere host=a.b       | token        token         token
    authorization=Session+t                            | unusable     session       unusable
    authorization=session+t                            | unusable     unusable      unusable
    authorization=                                     | unusable     unusable      unusable
    certificate=alice                                  | certificate  anonymous     certificate
    certificate=alice open=nowhere                     | certificate  ClusterClosed certificate
    certificate=unmapped                               | unusable     anonymous     unusable
    certificate=alice authorization=Bearer+t           | token        token         token
";

/// Returns the answers of the three gates in a situation. `+` stands for a space in a header.
fn answers(situation: &str) -> [String; 3] {
    let mut bound = IpAddr::from([127, 0, 0, 1]);
    let (mut peer, mut headers) = (HttpPeer::new(bound, bound), HeaderMap::new());
    let (mut anonymous, mut open, mut passwords) = (Anonymous::default(), vec![EVERYWHERE], true);
    let mut url = None;
    for word in situation.split_whitespace() {
        match word.split_once('=').unwrap() {
            ("from", address) => peer.address = address.parse().unwrap(),
            ("at", address) => peer.reached = address.parse().unwrap(),
            ("bound", address) => bound = address.parse().unwrap(),
            ("url", text) => url = Some(text),
            ("open", "nowhere") => open.clear(),
            ("open", address) => open = vec![address.parse().unwrap()],
            ("anonymous", name) => anonymous = Anonymous::named(name),
            ("passwords", value) => passwords = value.parse().unwrap(),
            ("certificate", "unmapped") => peer.certificate = Credentials::Unusable,
            ("certificate", user) => peer.certificate = Credentials::Certificate(Principal::user(user)),
            (name, value) => {
                let value = HeaderValue::from_bytes(value.replace('+', " ").as_bytes()).unwrap();
                headers.insert(name.parse::<HeaderName>().unwrap(), value);
            }
        }
    }
    let console = HttpGate::console(anonymous, vec!["kafka.example".into()], !open.is_empty(), passwords);
    let rest = url.into_iter().fold(HttpGate::rest(bound, open, passwords), HttpGate::advertised_at);
    [HttpGate::admin(anonymous), console, rest].map(|gate| {
        let presented = match gate.decide(&peer, &headers) {
            Err(refusal) => return format!("{refusal:?}"),
            Ok(PresentedIdentity::Anonymous) => "anonymous",
            Ok(PresentedIdentity::Session(_)) => "session",
            Ok(PresentedIdentity::Credentials(Credentials::Basic(..))) => "password",
            Ok(PresentedIdentity::Credentials(Credentials::Bearer(_))) => "token",
            Ok(PresentedIdentity::Credentials(Credentials::Certificate(_))) => "certificate",
            Ok(PresentedIdentity::Credentials(Credentials::Unusable)) => "unusable",
            Ok(PresentedIdentity::Credentials(Credentials::None)) => panic!("missing credentials are no identity"),
        };
        presented.to_owned()
    })
}

#[test]
fn each_server_answers_by_its_own_rules() {
    for line in ANSWERS.lines().filter(|line| !line.is_empty()) {
        let (situation, expected) = line.split_once('|').unwrap();
        assert_eq!(answers(situation).to_vec(), expected.split_whitespace().collect::<Vec<_>>(), "{situation}");
    }
}

#[test]
fn a_loopback_request_must_name_a_local_host() {
    for host in ["", "LocalHost:1", "localhost.", "a.localhost", "127.0.0.1:1", "0.0.0.0", "[::1]", "[::1]:1", "b1:1"] {
        assert_eq!(answers(&format!("host={host}")), ["anonymous"; 3], "{host}");
    }
    for host in ["evil.example", "evil.example:1", "localhost.evil.example", "127.0.0.1.evil.example", "evil."] {
        assert_eq!(answers(&format!("host={host}")), ["ForeignHost"; 3], "{host}");
        assert_eq!(answers(&format!("host={host} anonymous=all"))[0], "anonymous", "{host}");
    }
}
