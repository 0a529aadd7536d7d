"""Checks the environments in cases/, each in namespaces of its own. It needs root."""

import concurrent.futures
import pathlib
import subprocess
import sys
import tempfile
import time

from driver.checks import require
from driver.options import Options

HERE = pathlib.Path(__file__).resolve().parent
ISOLATED = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
#: Environments that run at the same time. They mostly wait.
PARALLEL = 6
SECONDS = 150


def main(options: Options) -> None:
    names = options.select(sorted(file.stem for file in HERE.glob("cases/*.toml")))
    with tempfile.TemporaryDirectory(prefix="compat-environments-") as folder:
        credentials = pathlib.Path(folder)
        write_credentials(credentials)
        with concurrent.futures.ThreadPoolExecutor(PARALLEL) as pool:
            passed = list(pool.map(lambda name: check(options.bin, name, credentials), names))
    failed = [name for name, has_passed in zip(names, passed, strict=True) if not has_passed]
    require(not failed, f"failed: {', '.join(failed)}")
    print(f"result: {len(names)} environments")


def write_credentials(folder: pathlib.Path) -> None:
    """Writes a CA, and keys and certificates for a broker and a client."""

    def openssl(line: str) -> None:
        subprocess.run(["openssl", *line.split()], cwd=folder, check=True, capture_output=True)

    request = "req -x509 -days 30 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256"
    openssl(f"{request} -subj /CN=ca -keyout ca.key.pem -out ca.pem")
    for name in ("broker", "client"):
        leaf = "-addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:localhost,DNS:kafka"
        files = f"-CA ca.pem -CAkey ca.key.pem -keyout {name}.key.pem -out {name}.pem"
        openssl(f"{request} {leaf} -subj /CN={name} {files}")
    parts = [(folder / name).read_text() for name in ("broker.key.pem", "broker.pem", "ca.pem")]
    (folder / "keystore.pem").write_text("".join(parts))
    # This is the format that keytool writes, also to files that are named *.jks.
    openssl("pkcs12 -export -in broker.pem -inkey broker.key.pem -passout pass:store-secret -out keystore.jks")
    openssl("pkcs12 -export -in ca.pem -nokeys -passout pass:store-secret -out truststore.jks")


def check(program: pathlib.Path, name: str, credentials: pathlib.Path) -> bool:
    began = time.monotonic()
    script = [sys.executable, "-P", "-m", "environments.one_environment", program, HERE / "cases" / f"{name}.toml", credentials]
    words = ["timeout", "--foreground", "--signal=KILL", str(SECONDS), *ISOLATED, *map(str, script)]
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    result = f"{name}, {time.monotonic() - began:.1f} s\n"
    sys.stdout.write(f"ok    {result}" if done.returncode == 0 else f"{done.stdout}FAIL  {result}")
    return done.returncode == 0
