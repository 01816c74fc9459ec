"""PyMySQL and `GET_LOCK`."""

import pymysql
from party import LOCK, MAY_WAIT, PLACE, play

session = pymysql.connect(host="127.0.0.1", port=int(PLACE), user="root").cursor()


def take():
    session.execute("SELECT GET_LOCK(%s, %s)", [LOCK, 60 if MAY_WAIT else 0])
    return session.fetchone()[0] == 1


play(take, lambda: session.execute("SELECT RELEASE_LOCK(%s)", [LOCK]))
