//! What the options of other clients mean to Tenure.
//!
//! Names and values are listed in lower case without separators, and divided by spaces. An option
//! that is not listed stays in the address, and the store names it.

use self::{
    Rule::{Database, Keep, Password, Port, Schema, Skip, SkipIf, Tls, User, Word},
    TlsMode::{Off, Prefer, Require, VerifyCa, VerifyFull},
};
use super::scheme::{Family, lists};

/// What to do with an option.
#[derive(Clone, Copy)]
pub(super) enum Rule {
    /// Keep it, under this name of the store's.
    Keep(&'static str),
    /// Like `Keep`, but also translate its value. Each pair has a list of values and their
    /// translation.
    Word(&'static str, &'static [(&'static str, &'static str)]),
    /// Remove it, because it makes no difference to a lock.
    Skip,
    /// Remove it if it has one of these values, which describe what Tenure does anyway. Refuse any
    /// other value.
    SkipIf(&'static str),
    /// It selects a TLS mode. Each pair has a list of values and their mode, or `None` if they ask
    /// for nothing.
    Tls(&'static [(&'static str, Option<TlsMode>)]),
    /// It sets PostgreSQL's search path: to one exact name, or else to a list in SQL syntax.
    Schema {
        exact: bool,
    },
    // These four move the value to that part of the URL.
    User,
    Password,
    Database,
    Port,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TlsMode {
    Off,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

pub(super) const USER: &str = "user username userid uid";
pub(super) const PASSWORD: &str = "password pwd passwd";
pub(super) const DATABASE: &str = "database dbname db databasename initialcatalog";
pub(super) const MYSQL_SOCKET: &str = "socket unixsocket socketpath mysqlsocket localsocket";
pub(super) const TRUE: &str = "true 1 yes on";
const FALSE: &str = "false 0 no off";

/// Returns the rule for the option `name`, which must be in lower case without separators.
pub(super) fn find(family: Family, name: &str) -> Option<Rule> {
    let tables: &[&[(&str, Rule)]] = match family {
        Family::Postgres => &[POSTGRES, SQL, LOGIN],
        Family::MySql => &[MYSQL, SQL, LOGIN],
        Family::SqlServer => &[SQL_SERVER, SQL, LOGIN],
        Family::Etcd => &[&[(CA, Keep("cacert"))], COORDINATORS, LOGIN],
        Family::ZooKeeper => &[ZOOKEEPER, COORDINATORS, LOGIN],
        Family::S3 => &[S3, &[(CA, Keep("cacert"))]],
        Family::Kubernetes => {
            &[&[("kubeconfig", Keep("kubeconfig")), ("kubecontext", Keep("context"))]]
        }
        Family::Redis | Family::AzureStorage | Family::Cosmos => &[],
    };
    let mut rules =
        tables.iter().copied().flatten().chain(&[("passwordfile", Keep("password_file"))]);
    rules.find(|(names, _)| lists(names, name)).map(|(_, rule)| *rule)
}

const CA: &str = "ca cacert cacerts cafile cacertfile sslca sslrootcert tlsca tlscafile sslcafile \
                  rootcertificate cacertificatefile serversslcert";

const S3: &[(&str, Rule)] = &[
    ("endpoint endpointurl endpointoverride awsendpointurl", Keep("endpoint")),
    ("region regionname awsregion", Keep("region")),
    ("profile awsprofile", Keep("profile")),
    ("accesskey accesskeyid awsaccesskeyid", User),
    ("secretkey secretaccesskey awssecretaccesskey", Password),
    ("sessiontoken awssessiontoken", Keep("session_token")),
    (
        "pathstyle usepathstyle forcepathstyle s3forcepathstyle",
        Word("path_style", &[(TRUE, "true"), (FALSE, "false")]),
    ),
    ("awssdk", Skip),
];

const MODES: &[(&str, Option<TlsMode>)] = &[
    ("disable disabled none false 0 no off", Some(Off)),
    ("allow prefer preferred", Some(Prefer)),
    ("require required noverify skipverify trust true 1 yes on", Some(Require)),
    (r#"{"rejectunauthorized":false}"#, Some(Require)),
    ("verifyca", Some(VerifyCa)),
    (r#"verifyfull verifyidentity {"rejectunauthorized":true}"#, Some(VerifyFull)),
];

const LOGIN: &[(&str, Rule)] = &[(USER, User), (PASSWORD, Password)];

const SQL: &[(&str, Rule)] = &[
    (DATABASE, Database),
    ("port portnumber", Port),
    ("integratedsecurity trustedconnection", SkipIf(FALSE)),
    // Pools.
    (
        "pool pooling poolsize minpoolsize maxpoolsize minimumpoolsize maximumpoolsize poolmin \
         poolmax poolmaxconns poolminconns poolminidleconns poolmaxconnlifetime poolmaxconnidletime \
         poolmaxconnlifetimejitter poolhealthcheckperiod pooltimeout poolrecycle poolpreping \
         poolblockingperiod maxoverflow connectionlimit connectionlifetime connectionidlelifetime \
         connectionidletimeout connectionpruninginterval connectionreset maxconnections \
         minconnections maxconns minconns maxidle maxidleconns maxopenconns connmaxage \
         connmaxlifetime connhealthchecks maxlifetime maxidletime idletimeout queuelimit \
         waitforconnections checkouttimeout reapingfrequency initialsize maxsize minsize \
         maxconnectionlifetime maxidleconnectionlifetime loadbalancetimeout enlist autoenlist",
        Skip,
    ),
    // Tenure sets its own timeouts, and reconnects by itself.
    (
        "timeout connecttimeout connectiontimeout logintimeout sockettimeout commandtimeout \
         defaultcommandtimeout querytimeout statementtimeout locktimeout readtimeout writetimeout \
         dialtimeout cancellationtimeout keepalive tcpkeepalive tcpnodelay reconnect autoreconnect \
         maxreconnects connectretrycount connectretryinterval",
        Skip,
    ),
    // How the application's own statements and values are handled.
    (
        "charset characterset characterencoding encoding clientencoding collation timezone \
         statementcachesize statementcachecapacity preparedstatements prepare autocommit \
         atomicrequests serverversion persistsecurityinfo driver provider applicationname appname \
         app programname asyncfallback xmigrationstable",
        Skip,
    ),
];

const POSTGRES: &[(&str, Rule)] = &[
    ("user", Keep("user")),
    ("password", Keep("password")),
    ("dbname", Keep("dbname")),
    ("host", Keep("host")),
    ("hostaddr", Keep("hostaddr")),
    ("port", Keep("port")),
    ("options", Keep("options")),
    ("passfile", Keep("passfile")),
    ("applicationname", Keep("application_name")),
    ("connecttimeout", Keep("connect_timeout")),
    ("tcpusertimeout", Keep("tcp_user_timeout")),
    ("keepalives", Keep("keepalives")),
    ("keepalivesidle", Keep("keepalives_idle")),
    ("keepalivesinterval", Keep("keepalives_interval")),
    ("keepalivesretries keepalivescount", Keep("keepalives_retries")),
    (
        "targetsessionattrs targetsessionattributes targetservertype",
        Word(
            "target_session_attrs",
            &[("primary master readwrite", "read-write"), ("any preferprimary", "any")],
        ),
    ),
    ("loadbalancehosts", Word("load_balance_hosts", &[(TRUE, "random"), (FALSE, "disable")])),
    (
        "channelbinding",
        Word(
            "channel_binding",
            &[("disable", "disable"), ("prefer", "prefer"), ("require", "require")],
        ),
    ),
    ("sslnegotiation", Word("sslnegotiation", &[("postgres", "postgres"), ("direct", "direct")])),
    ("schema", Schema { exact: true }),
    ("searchpath currentschema schemasearchpath", Schema { exact: false }),
    ("sslmode ssl tls", Tls(MODES)),
    ("requiressl", Tls(&[(TRUE, Some(Require)), (FALSE, None)])),
    ("sslaccept", Tls(&[("strict", Some(VerifyFull)), ("acceptinvalidcerts", None)])),
    (CA, Keep("sslrootcert")),
    ("sslcert sslcertificate", Keep("sslcert")),
    ("sslkey", Keep("sslkey")),
    ("sslfactory", SkipIf("orgpostgresqlsslnonvalidatingfactory orgpostgresqlssllibpqfactory")),
    ("gssencmode gssencryptionmode", SkipIf("disable allow prefer")),
    ("sslsni", SkipIf(TRUE)),
    ("sslcertmode", SkipIf("allow")),
    ("sslminprotocolversion", SkipIf("tlsv1 tlsv11 tlsv12")),
    ("sslmaxprotocolversion", SkipIf("tlsv13")),
    ("readonly replication checkcertificaterevocation", SkipIf(FALSE)),
    (
        "pgbouncer supa uselibpqcompat fallbackapplicationname sslcompression krbsrvname gsslib \
         trustservercertificate preparethreshold preparedstatementcachequeries \
         preparedstatementcachesize preparedstatementcachesizemib preferquerymode \
         defaultqueryexecmode statementcachemode descriptioncachecapacity binaryparameters \
         binarytransfer rewritebatchedinserts stringtype defaultrowfetchsize assumeminserverversion \
         autosave loggerlevel includeerrordetail noresetonclose multiplexing maxautoprepare \
         autoprepareminusages readbuffersize writebuffersize servercompatibilitymode \
         tcpkeepalivetime tcpkeepaliveinterval idleintransactionsessiontimeout datestyle \
         extrafloatdigits disableserversidecursors",
        Skip,
    ),
];

const MYSQL: &[(&str, Rule)] = &[
    (MYSQL_SOCKET, Keep("socket")),
    ("sslmode ssl usessl", Tls(MODES)),
    // Go's driver verifies the server unless it is told not to.
    (
        "tls",
        Tls(&[
            (TRUE, Some(VerifyFull)),
            (FALSE, Some(Off)),
            ("skipverify", Some(Require)),
            ("preferred", Some(Prefer)),
        ]),
    ),
    ("requiressl", Tls(&[(TRUE, Some(Require)), (FALSE, None)])),
    ("ssldisabled", Tls(&[(TRUE, Some(Off)), (FALSE, None)])),
    ("sslaccept", Tls(&[("strict", Some(VerifyFull)), ("acceptinvalidcerts", Some(Require))])),
    (
        "verifyservercertificate sslverifycert verifyca",
        Tls(&[(TRUE, Some(VerifyCa)), (FALSE, None)]),
    ),
    (
        "sslverifyidentity sslverifyservercert sslcheckhostname verifyidentity",
        Tls(&[(TRUE, Some(VerifyFull)), (FALSE, None)]),
    ),
    (CA, Keep("ssl-ca")),
    ("sslcert", Keep("ssl-cert")),
    ("sslkey", Keep("ssl-key")),
    ("authplugin defaultauth", SkipIf("mysqlnativepassword cachingsha2password")),
    (
        "parsetime loc servertimezone connectiontimezone useunicode usetimezone \
         uselegacydatetimecode usejdbccomplianttimezoneshift connectioncollation \
         charactersetresults allowpublickeyretrieval allownativepasswords allowuservariables \
         allowmultiqueries multistatements multiplestatements interpolateparams clientfoundrows \
         useaffectedrows columnswithalias maxallowedpacket checkconnliveness rejectreadonly \
         zerodatetimebehavior convertzerodatetime allowzerodatetime treattinyasboolean \
         tinyint1isbit guidformat oldguids datestrings supportbignumbers bignumberstrings \
         decimalnumbers cacheprepstmts prepstmtcachesize prepstmtcachesqllimit useserverprepstmts \
         rewritebatchedstatements usecursorfetch createdatabaseifnotexist failoverreadonly \
         compress compression usecompression localinfile allowloadlocalinfile sqlmode \
         binaryprefix prefersocket stmtcachesize enablekeepalive trustservercertificate usepure \
         raiseonwarnings buffered",
        Skip,
    ),
];

const SQL_SERVER: &[(&str, Rule)] = &[
    (
        "encrypt",
        Word(
            "encrypt",
            &[("true 1 yes mandatory", "true"), ("false 0 no optional disable", "false")],
        ),
    ),
    (
        "trustservercertificate trustcert",
        Word("trustServerCertificate", &[(TRUE, "true"), (FALSE, "false")]),
    ),
    ("hostnameincertificate", Keep("hostNameInCertificate")),
    ("servercertificate", Keep("serverCertificate")),
    ("schema", SkipIf("dbo")),
    ("applicationintent", SkipIf("readwrite")),
    ("authentication", SkipIf("sqlpassword notspecified")),
    (
        "multipleactiveresultsets marsconnection multisubnetfailover transparentnetworkipresolution \
         packetsize workstationid wsid language currentlanguage sendstringparametersasunicode \
         selectmethod responsebuffering typesystemversion tdsversion isolationlevel requesttimeout",
        Skip,
    ),
];

const COORDINATORS: &[(&str, Rule)] = &[
    ("cert certfile certcert sslcert tlscert tlscertfile", Keep("cert")),
    ("key keyfile certkey sslkey tlskey tlskeyfile", Keep("key")),
    (
        "timeout dialtimeout connecttimeout connectiontimeout commandtimeout requesttimeout \
         keepalivetime keepalivetimeout autosyncinterval sessiontimeout sessiontimeoutms \
         connectiontimeoutms maxretries retries",
        Skip,
    ),
];

const ZOOKEEPER: &[(&str, Rule)] = &[
    (CA, Keep("ca")),
    ("layout", Word("layout", &[("curator", "curator"), ("kazoo", "kazoo"), ("latch", "latch")])),
    ("auth", Word("auth", &[("digest", "digest"), ("sasl", "sasl")])),
    ("acl", Word("acl", &[("open", "open"), ("creator", "creator")])),
    ("ticktime", Keep("tickTime")),
];
