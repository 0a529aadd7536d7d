"""Checks the environments in cases/, each in namespaces of its own. It needs root."""

import argparse
import concurrent.futures
import pathlib
import subprocess
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
ISOLATED = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
#: Environments that run at the same time. They mostly wait.
PARALLEL = 6
SECONDS = 150


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", type=pathlib.Path, required=True, help="the ailurus binary")
    parser.add_argument("--only", metavar="NAME,...", help="only these environments")
    options = parser.parse_args()
    names = options.only.split(",") if options.only else sorted(file.stem for file in HERE.glob("cases/*.toml"))
    with tempfile.TemporaryDirectory(prefix="compat-environments-") as folder:
        credentials = pathlib.Path(folder)
        write_credentials(credentials)
        with concurrent.futures.ThreadPoolExecutor(PARALLEL) as pool:
            passed = list(pool.map(lambda name: check(options.bin, name, credentials), names))
    failed = [name for name, has_passed in zip(names, passed, strict=True) if not has_passed]
    print(f"failed: {', '.join(failed)}" if failed else f"result: {len(names)} environments")
    return 1 if failed else 0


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


def check(program: pathlib.Path, name: str, credentials: pathlib.Path) -> bool:
    began = time.monotonic()
    script = [sys.executable, HERE / "one_environment.py", program, HERE / "cases" / f"{name}.toml", credentials]
    words = ["timeout", "--foreground", "--signal=KILL", str(SECONDS), *ISOLATED, *map(str, script)]
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    result = f"{name}, {time.monotonic() - began:.1f} s\n"
    sys.stdout.write(f"ok    {result}" if done.returncode == 0 else f"{done.stdout}FAIL  {result}")
    return done.returncode == 0


if __name__ == "__main__":
    sys.exit(main())
